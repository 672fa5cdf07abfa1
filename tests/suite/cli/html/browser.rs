//! Controls Chromium through its debugging protocol, which delivers keys, clicks and touches as a user's would arrive.

use std::{
    env, fs,
    io::{BufRead as _, BufReader, Write as _},
    path::Path,
    process::{Child, Command, Stdio},
};

use data_encoding::BASE64;
use serde_json::{Value, json};

use super::browser_command;
use crate::common::pipe::{Pipe, read_pipe};

/// If this variable names a directory, the tests save screenshots there.
const SCREENSHOT_DIR_VAR: &str = "KADSCOPE_SCREENSHOTS";

/// A screen, and the way in which its user points at things.
#[derive(Clone, Copy)]
pub(super) struct Device {
    width: u32,
    height: u32,
    has_touch: bool,
}

pub(super) const LAPTOP: Device = Device { width: 1280, height: 800, has_touch: false };
pub(super) const PHONE: Device = Device { width: 390, height: 844, has_touch: true };

pub(super) struct Browser {
    process: Child,
    messages: BufReader<Pipe>,
    last_id: u64,
    /// The session of the only tab.
    session: Option<Value>,
    device: Device,
}

impl Browser {
    /// Starts a browser with its profile in `dir`. Returns `None` if none is installed.
    pub(super) fn start(dir: &Path) -> Option<Self> {
        let chromium = browser_command(dir)?;
        // The browser reads commands from file descriptor 3, and responds on 4.
        let mut shell = Command::new("sh");
        shell.args(["-c", r#"exec "$@" --remote-debugging-pipe 3<&0 4>&1 </dev/null >/dev/null 2>&1"#, "sh"]);
        shell.arg(chromium.get_program()).args(chromium.get_args());
        let mut process = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("failed to start sh");

        let messages = read_pipe(process.stdout.take());
        let mut browser = Self { process, messages, last_id: 0, session: None, device: LAPTOP };
        let tab = browser.call("Target.createTarget", &json!({"url": "about:blank"}));
        let attached = browser.call("Target.attachToTarget", &json!({"targetId": tab["targetId"], "flatten": true}));
        browser.session = Some(attached["sessionId"].clone());
        browser.call("Page.enable", &json!({}));
        browser.call("Runtime.enable", &json!({}));
        Some(browser)
    }

    pub(super) fn emulate(&mut self, device: Device) {
        let Device { width, height, has_touch } = device;
        let metrics = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": has_touch});
        self.call("Emulation.setDeviceMetricsOverride", &metrics);
        self.call("Emulation.setTouchEmulationEnabled", &json!({"enabled": has_touch}));
        self.device = device;
    }

    pub(super) fn disable_scripts(&mut self) {
        self.call("Emulation.setScriptExecutionDisabled", &json!({"value": true}));
    }

    pub(super) fn open(&mut self, path: &Path) {
        self.send("Page.navigate", &json!({"url": format!("file://{}", path.display())}));
        self.receive(|message| message["method"] == "Page.loadEventFired");
    }

    /// Returns the value of a JavaScript expression, or of the promise that it yields.
    pub(super) fn evaluate(&mut self, expression: &str) -> Value {
        let result = self
            .call("Runtime.evaluate", &json!({"expression": expression, "returnByValue": true, "awaitPromise": true}));
        assert!(result.get("exceptionDetails").is_none(), "{expression}: {result}");
        result["result"]["value"].clone()
    }

    /// Returns the text that a reader sees in the first element that matches.
    pub(super) fn text(&mut self, selector: &str) -> String {
        let text = self.evaluate(&format!("document.querySelector({selector:?}).innerText"));
        text.as_str().expect("the element should have a text").to_owned()
    }

    /// Clicks or taps the middle of the first element that matches.
    pub(super) fn point_at(&mut self, selector: &str) {
        let point = self.evaluate(&format!(
            "{{ const element = document.querySelector({selector:?})
                element.scrollIntoView({{ block: 'center' }})
                const box = element.getBoundingClientRect();
                ({{ x: box.x + Math.min(box.width / 2, 20), y: box.y + box.height / 2 }}) }}"
        ));
        if self.device.has_touch {
            // The browser turns a tap into a click only after the page has handled the touch.
            self.evaluate(
                "void (window.click = new Promise(done => addEventListener('click', () => setTimeout(done))))",
            );
            self.call("Input.dispatchTouchEvent", &json!({"type": "touchStart", "touchPoints": [point]}));
            self.call("Input.dispatchTouchEvent", &json!({"type": "touchEnd", "touchPoints": []}));
            self.evaluate("window.click");
            return;
        }
        for kind in ["mousePressed", "mouseReleased"] {
            let event = json!({"type": kind, "x": point["x"], "y": point["y"], "button": "left", "clickCount": 1});
            self.call("Input.dispatchMouseEvent", &event);
        }
    }

    /// Presses a key, which is given as the character that it types.
    pub(super) fn press(&mut self, character: char) {
        let key = match character {
            '\r' => "Enter".to_owned(),
            '\t' => "Tab".to_owned(),
            other => other.to_string(),
        };
        for kind in ["keyDown", "keyUp"] {
            let event =
                json!({"type": kind, "key": key, "text": character, "windowsVirtualKeyCode": u32::from(character)});
            self.call("Input.dispatchKeyEvent", &event);
        }
    }

    pub(super) fn save_screenshot(&mut self, name: &str) {
        let Some(dir) = env::var_os(SCREENSHOT_DIR_VAR) else { return };
        let screenshot = self.call("Page.captureScreenshot", &json!({}));
        let png = BASE64.decode(screenshot["data"].as_str().expect("the image should be a string").as_bytes());
        let path = Path::new(&dir).join(format!("{name}-{}.png", self.device.width));
        fs::write(path, png.expect("the image should be base64")).expect("failed to save the screenshot");
    }

    fn call(&mut self, method: &str, params: &Value) -> Value {
        let id = self.send(method, params);
        let mut response = self.receive(|message| message["id"] == id);
        assert!(response.get("error").is_none(), "{method}: {response}");
        response["result"].take()
    }

    fn send(&mut self, method: &str, params: &Value) -> u64 {
        self.last_id += 1;
        let mut request = json!({"id": self.last_id, "method": method, "params": params});
        if let Some(session) = &self.session {
            request["sessionId"] = session.clone();
        }
        let stdin = self.process.stdin.as_mut().expect("stdin is piped");
        stdin.write_all(format!("{request}\0").as_bytes()).expect("failed to write to the browser");
        self.last_id
    }

    /// Returns the next message that is wanted. Panics if the page's script fails in the meantime.
    fn receive(&mut self, is_wanted: impl Fn(&Value) -> bool) -> Value {
        loop {
            let mut bytes = Vec::new();
            self.messages.read_until(0, &mut bytes).expect("failed to read from the browser");
            assert_eq!(bytes.pop(), Some(0), "the browser has quit");
            let message: Value = serde_json::from_slice(&bytes).expect("a message should be JSON");
            assert_ne!(message["method"], "Runtime.exceptionThrown", "{message}");
            if is_wanted(&message) {
                return message;
            }
        }
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // This closes the pipe first, which makes the browser quit.
        let _ = self.process.wait();
    }
}
