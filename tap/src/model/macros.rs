//! Macros for enums whose variants have fixed string codes, as used in recordings, in scripts and on screen.

/// Defines an enum in which each variant has a string code and, optionally, a human-readable label.
///
/// ```
/// kadscope_tap::enum_with_words! {
///     pub enum Color(code, label) as "a color" or Unknown {
///         Red = "red" => "bright red",
///         Unknown = "unknown" => "some other color",
///     }
/// }
///
/// assert_eq!(Color::Red.code(), "red");
/// assert_eq!(Color::Red.label(), "bright red");
/// assert_eq!(Color::ALL, [Color::Red, Color::Unknown]);
/// ```
///
/// The identifiers in parentheses name the generated accessors. The optional `as` clause implements the serde traits
/// through [`words!`](crate::words). Serialized codes are part of the recording format and must never change.
#[doc(hidden)]
#[macro_export]
macro_rules! enum_with_words {
    (
        $(#[$meta:meta])*
        $vis:vis enum $name:ident($code_fn:ident) $(as $expected:literal $(or $fallback:ident)?)? {
            $($(#[$variant_meta:meta])* $variant:ident = $code:literal,)*
        }
    ) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        $vis enum $name {
            $($(#[$variant_meta])* $variant,)*
        }

        impl $name {
            /// All variants, in declaration order.
            $vis const ALL: [Self; [$($code),*].len()] = [$(Self::$variant),*];

            /// Returns the string code of this variant.
            #[must_use]
            $vis fn $code_fn(self) -> &'static str {
                match self {
                    $(Self::$variant => $code,)*
                }
            }
        }

        $($crate::words! { $name::$code_fn $(or $fallback)?: $expected, })?
    };
    (
        $(#[$meta:meta])*
        $vis:vis enum $name:ident($code_fn:ident, $label_fn:ident) $(as $expected:literal $(or $fallback:ident)?)? {
            $($(#[$variant_meta:meta])* $variant:ident = $code:literal => $label:literal,)*
        }
    ) => {
        $crate::enum_with_words! {
            $(#[$meta])*
            $vis enum $name($code_fn) $(as $expected $(or $fallback)?)? {
                $($(#[$variant_meta])* $variant = $code,)*
            }
        }

        impl $name {
            /// Returns the human-readable label of this variant.
            #[must_use]
            $vis fn $label_fn(self) -> &'static str {
                match self {
                    $(Self::$variant => $label,)*
                }
            }
        }
    };
}

/// Implements `Serialize` and `Deserialize` for enums in terms of their string codes. Deserializing ignores case.
///
/// An unknown code, such as one from a later version, is an error unless `or` names a fallback variant. The string
/// literal describes the expected value in the error message.
#[doc(hidden)]
#[macro_export]
macro_rules! words {
    ($($name:ident::$code_fn:ident $(or $fallback:ident)?: $expected:literal,)*) => {$(
        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.$code_fn())
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                $crate::field::parse(deserializer, $expected, |text| {
                    let code = text.trim();
                    Self::ALL
                        .into_iter()
                        .find(|variant| variant.$code_fn().eq_ignore_ascii_case(code))
                        $(.or(Some(Self::$fallback)))?
                })
            }
        }
    )*};
}
