# SPDX-License-Identifier: Apache-2.0
"""Drives a headless Chromium through the DevTools protocol.

    with Browser(folder) as browser:
        browser.open(gateway.url)
        browser.click("button", "Retry")         clicks the first visible button with this text
        browser.sees("Completed")                waits for a text on the page
        browser.requests, browser.console        the URLs requested and the console messages so far

The browser resolves only localhost, so it contacts no other machine.
"""

import base64
import json
import os
import shutil
import subprocess

import websocket

from harness import eventually

CHROMIUM = shutil.which("chromium")
COMMAND = [CHROMIUM, "--headless", "--disable-gpu", "--disable-quic", "--no-first-run",
           "--disable-background-networking", "--disable-component-update", "--disable-sync", "--hide-scrollbars",
           # Even a headless window renders the popups of its address bar, which costs more than most pages.
           "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup,PreloadTopChromeWebUI",
           "--disable-extensions", "--remote-debugging-port=0",
           "--remote-allow-origins=*", "--lang=en-US",
           "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1"]

# Finds the first visible element that matches the selector and has the text in its content or its label.
FIND = """(selector, text) => [...document.querySelectorAll(selector)].find((e) => e.checkVisibility()
    && `${e.textContent} ${e.getAttribute("aria-label") ?? ""} ${e.labels?.[0]?.textContent ?? ""}`.includes(text))"""
# Returns the middle of the element that find() gives. The next click is dropped unless it is on that element, because
# the page may move it first, for example to show a notice.
AIM = """(find) => {
    if (window.checkClick) removeEventListener("click", checkClick, true);
    window.isClickDue = true;
    window.checkClick = (event) => {
        window.isClickDue = !find()?.contains(event.target);
        if (isClickDue) event.preventDefault(), event.stopImmediatePropagation();
    };
    addEventListener("click", checkClick, {capture: true, once: true});
    find()?.scrollIntoView({block: "center"});
    const box = find()?.getBoundingClientRect();
    return box && {x: box.x + box.width / 2, y: box.y + box.height / 2};
}"""


class Browser:
    def __init__(self, folder, width=1280, height=800):
        profile = os.path.join(str(folder), "profile")
        sandbox = ["--no-sandbox"] if os.geteuid() == 0 else []
        self._process = subprocess.Popen([*COMMAND, *sandbox, f"--user-data-dir={profile}", "about:blank"],
                                         stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.requests, self.console = [], []
        self._sent = 0
        port = eventually(lambda: _port(profile), deadline=60, what="the port of Chromium")
        self._socket = websocket.create_connection(f"ws://127.0.0.1:{port[0]}{port[1]}", timeout=60)
        self._session = None
        self.first_window = self.new_window()
        self.resize(width, height)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._socket.close()
        self._process.terminate()
        self._process.wait()

    # -- the protocol

    def call(self, method, **params):
        self._sent += 1
        number = self._sent
        message = {"id": number, "method": method, "params": params}
        self._socket.send(json.dumps(message | ({"sessionId": self._session} if self._session else {})))
        while True:
            answer = json.loads(self._socket.recv())
            if answer.get("id") == number:
                assert "error" not in answer, f"{method}: {answer['error']}"
                return answer["result"]
            self._note(answer.get("method"), answer.get("params", {}))

    def _note(self, event, params):
        if event == "Network.requestWillBeSent":
            self.requests.append(params["request"]["url"])
        elif event == "Log.entryAdded":
            self.console.append(params["entry"]["text"])
        elif event == "Runtime.consoleAPICalled":
            self.console.append(" ".join(str(value.get("value", value.get("description"))) for value in params["args"]))
        elif event == "Runtime.exceptionThrown":
            details = params["exceptionDetails"]
            self.console.append(details.get("exception", {}).get("description", details["text"]))

    # -- windows: all count as visible, and calls go to the current one

    def new_window(self):
        """Opens a window, makes it current, and returns a handle for `switch_to`."""
        self._session = None
        target = self.call("Target.createTarget", url="about:blank", newWindow=True)["targetId"]
        self._session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in "Page", "Runtime", "Network", "Log":
            self.call(f"{domain}.enable")
        return self._session

    def switch_to(self, window):
        self._session = window

    # -- reading the page

    def run(self, script):
        """Returns the value of a JavaScript expression. A promise is awaited."""
        answer = self.call("Runtime.evaluate", expression=script, awaitPromise=True, returnByValue=True,
                           userGesture=True)
        assert "exceptionDetails" not in answer, answer["exceptionDetails"]
        return answer["result"].get("value")

    def open(self, url):
        """Returns when the page has loaded, or has handled the change of its #fragment. The current URL is reloaded."""
        here = self.run("window.isOld = true, addEventListener('hashchange', () => isOld = false, {once: true}),"
                        "location.href")
        if here == url:
            self.call("Page.reload")
        else:
            self.call("Page.navigate", url=url)
        eventually(lambda: self.run("!window.isOld && document.readyState == 'complete'"), what=url)

    def text(self, selector="body"):
        """The element's visible text, with non-breaking spaces as plain spaces."""
        text = self.run(f"document.querySelector({json.dumps(selector)})?.innerText ?? ''")
        return text.replace("\u00a0", " ").replace("\u202f", " ")

    def sees(self, text, selector="body", deadline=15):
        def is_shown():
            shown = self.text(selector)
            assert text in shown, f"{self.run('location.href')} shows {shown[:2000]!r}"
            return True
        eventually(is_shown, deadline=deadline, what=f"{text!r} on the page")

    def has(self, selector, text=""):
        return self.run(f"!!({FIND})({json.dumps(selector)}, {json.dumps(text)})")

    def picture(self, path, whole=False):
        """Saves a screenshot. `whole` includes the part of the page below the viewport."""
        picture = self.call("Page.captureScreenshot", format="png", captureBeyondViewport=whole,
                            **({"clip": self._whole()} if whole else {}))
        with open(path, "wb") as file:
            file.write(base64.b64decode(picture["data"]))

    def _whole(self):
        size = self.call("Page.getLayoutMetrics")["cssContentSize"]
        return {"x": 0, "y": 0, "width": size["width"], "height": size["height"], "scale": 1}

    # -- input

    def resize(self, width, height, scale=1):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=scale,
                  mobile=width < 600)

    def prefer(self, **features):
        """Emulates system preferences, such as prefers_color_scheme="dark"."""
        self.call("Emulation.setEmulatedMedia",
                  features=[{"name": name.replace("_", "-"), "value": value} for name, value in features.items()])

    def click(self, selector, text=""):
        """Clicks the middle of the element with the mouse."""
        def try_click():
            middle = self.run(f"({AIM})(() => ({FIND})({json.dumps(selector)}, {json.dumps(text)}))")
            assert middle, "there is no such element"
            for kind in "mousePressed", "mouseReleased":
                self.call("Input.dispatchMouseEvent", type=kind, button="left", clickCount=1, **middle)
            return not self.run("window.isClickDue")
        eventually(try_click, what=f"a click on {selector} with {text!r}")

    def write(self, text, selector=None):
        """Replaces the field's content. Without a selector, types into the focused element."""
        if selector:
            field = f"document.querySelector({json.dumps(selector)})"
            eventually(lambda: self.run(f"!!{field}"), what=f"the field {selector}")
            self.run(f"{field}.focus(), {field}.select()")
        self.call("Input.insertText", text=text)

    def choose(self, selector, text):
        """Selects the option with this text in a <select>."""
        eventually(lambda: self.run(f"""(() => {{
            const list = document.querySelector({json.dumps(selector)}),
                found = [...(list?.options ?? [])].find((option) => option.text == {json.dumps(text)});
            return found && (found.selected = true) && list.dispatchEvent(new Event("change"));
        }})()"""), what=f"the option {text!r}")

    def press(self, key, code=0):
        """Presses a key, given by name: Enter, Tab, ArrowDown or a letter."""
        codes = {"Enter": 13, "Tab": 9, "Escape": 27, "ArrowLeft": 37, "ArrowUp": 38, "ArrowRight": 39, "ArrowDown": 40}
        text = "\r" if key == "Enter" else key if len(key) == 1 else ""
        for kind in "keyDown", "keyUp":
            self.call("Input.dispatchKeyEvent", type=kind, key=key, windowsVirtualKeyCode=codes.get(key, code),
                      **({"text": text} if text and kind == "keyDown" else {}))

    def choose_files(self, selector, *paths):
        """Sets the files of a file input, as its dialog would."""
        document = self.call("DOM.getDocument")["root"]["nodeId"]
        node = self.call("DOM.querySelector", nodeId=document, selector=selector)["nodeId"]
        self.call("DOM.setFileInputFiles", files=[str(path) for path in paths], nodeId=node)


def _port(profile):
    """Returns the DevTools port and path, or None until Chromium listens."""
    try:
        with open(os.path.join(profile, "DevToolsActivePort"), encoding="ascii") as file:
            lines = file.read().split()
        return lines if len(lines) == 2 else None
    except FileNotFoundError:
        return None
