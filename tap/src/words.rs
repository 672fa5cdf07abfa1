//! Enums whose variants have words: in the line format, in scripts, on the screen.

/// Defines an enum with a word beside each variant, and optionally a text for people after `=>`.
///
/// The names in parentheses are those of the methods that return them. `ALL` has the variants in their order. With
/// `as "a thing"`, serde writes and reads the word, as by [`words!`](crate::words). Such a word never changes.
#[macro_export]
macro_rules! enum_with_words {
    (
        $(#[$meta:meta])*
        $vis:vis enum $name:ident($word:ident) $(as $wanted:literal $(or $later:ident)?)? {
            $($(#[$about:meta])* $variant:ident = $its_word:literal,)*
        }
    ) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        $vis enum $name { $($(#[$about])* $variant,)* }

        impl $name {
            $vis const ALL: [Self; [$($its_word),*].len()] = [$(Self::$variant),*];

            /// Returns its word.
            #[must_use]
            $vis fn $word(self) -> &'static str {
                match self { $(Self::$variant => $its_word,)* }
            }
        }
        $($crate::words! { $name::$word $(or $later)?: $wanted, })?
    };
    (
        $(#[$meta:meta])*
        $vis:vis enum $name:ident($word:ident, $text:ident) $(as $wanted:literal $(or $later:ident)?)? {
            $($(#[$about:meta])* $variant:ident = $its_word:literal => $its_text:literal,)*
        }
    ) => {
        $crate::enum_with_words! {
            $(#[$meta])*
            $vis enum $name($word) $(as $wanted $(or $later)?)? { $($(#[$about])* $variant = $its_word,)* }
        }

        impl $name {
            /// Returns its text for people.
            #[must_use]
            $vis fn $text(self) -> &'static str {
                match self { $(Self::$variant => $its_text,)* }
            }
        }
    };
}

/// Writes enums as their words, and reads them in either case. A word of a later version is an error, unless
/// `or` names a variant for it.
#[macro_export]
macro_rules! words {
    ($($name:ident::$word:ident $(or $later:ident)?: $wanted:literal,)*) => {$(
        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                to.serialize_str(self.$word())
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                $crate::field::parse(from, $wanted, |text| {
                    let text = text.trim();
                    Self::ALL.into_iter().find(|one| one.$word().eq_ignore_ascii_case(text))$(.or(Some(Self::$later)))?
                })
            }
        }
    )*};
}
