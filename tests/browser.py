# SPDX-License-Identifier: Apache-2.0
"""A headless Chromium that a test drives, by its DevTools protocol.

    with Browser(folder) as browser:
        browser.open(gateway.url)
        browser.click("button", "Retry")         the first visible one with this text
        browser.sees("Completed")                waits for a text on the page
        browser.requests, browser.console        what it has asked for, and said

It resolves no names but localhost, so that it asks nobody but this machine.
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
           "--remote-debugging-port=0",
           "--remote-allow-origins=*", "--lang=en-US",
           "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1"]

# The first element that fits the selector, is seen, and has the text in itself or in its label.
FIND = """(selector, text) => [...document.querySelectorAll(selector)].find((e) => e.checkVisibility()
    && `${e.textContent} ${e.getAttribute("aria-label") ?? ""} ${e.labels?.[0]?.textContent ?? ""}`.includes(text))"""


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

    # -- windows: all of them are seen, and calls go to one

    def new_window(self):
        """Returns what `turn_to` takes; calls go to it from now on."""
        self._session = None
        target = self.call("Target.createTarget", url="about:blank", newWindow=True)["targetId"]
        self._session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in "Page", "Runtime", "Network", "Log":
            self.call(f"{domain}.enable")
        return self._session

    def turn_to(self, window):
        self._session = window

    # -- looking

    def run(self, script):
        """The value of a JavaScript expression, waited for."""
        answer = self.call("Runtime.evaluate", expression=script, awaitPromise=True, returnByValue=True,
                           userGesture=True)
        assert "exceptionDetails" not in answer, answer["exceptionDetails"]
        return answer["result"].get("value")

    def open(self, url):
        """Returns when the page has loaded. With another #part it stays the same page; the same address is loaded anew.
        """
        here = self.run("window.isOld = true, location.href")
        if here == url:
            self.call("Page.reload")
        else:
            self.call("Page.navigate", url=url)
        if here == url or here.split("#", maxsplit=1)[0] != url.split("#", maxsplit=1)[0]:
            eventually(lambda: self.run("!window.isOld && document.readyState == 'complete'"), what=url)

    def text(self, selector="body"):
        """What is seen of it; blanks that do not break a line are blanks."""
        text = self.run(f"document.querySelector({json.dumps(selector)})?.innerText ?? ''")
        return text.replace("\u00a0", " ").replace("\u202f", " ")

    def sees(self, text, selector="body", deadline=15):
        eventually(lambda: text in self.text(selector), deadline=deadline, what=f"{text!r} on the page")

    def has(self, selector, text=""):
        return self.run(f"!!({FIND})({json.dumps(selector)}, {json.dumps(text)})")

    def picture(self, path, whole=False):
        """whole: also what is below the screen."""
        picture = self.call("Page.captureScreenshot", format="png", captureBeyondViewport=whole,
                            **({"clip": self._whole()} if whole else {}))
        with open(path, "wb") as file:
            file.write(base64.b64decode(picture["data"]))

    def _whole(self):
        size = self.call("Page.getLayoutMetrics")["cssContentSize"]
        return {"x": 0, "y": 0, "width": size["width"], "height": size["height"], "scale": 1}

    # -- acting

    def resize(self, width, height, scale=1):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=scale,
                  mobile=width < 600)

    def prefer(self, **features):
        """prefers_color_scheme="dark"; as the system would say it."""
        self.call("Emulation.setEmulatedMedia",
                  features=[{"name": name.replace("_", "-"), "value": value} for name, value in features.items()])

    def click(self, selector, text=""):
        """With a mouse, in the middle of what is seen of it."""
        found = f"({FIND})({json.dumps(selector)}, {json.dumps(text)})"
        eventually(lambda: self.run(f"!!{found}"), what=f"{selector} with {text!r}")
        at = self.run(f"(() => {{ const e = {found}; e.scrollIntoView({{block: 'center'}}); "
                      "const b = e.getBoundingClientRect(); return [b.x + b.width / 2, b.y + b.height / 2]; })()")
        for kind in "mousePressed", "mouseReleased":
            self.call("Input.dispatchMouseEvent", type=kind, x=at[0], y=at[1], button="left", clickCount=1)

    def write(self, text, selector=None):
        """Into the field, instead of what it has; without a selector where the focus is."""
        if selector:
            field = f"document.querySelector({json.dumps(selector)})"
            eventually(lambda: self.run(f"!!{field}"), what=f"the field {selector}")
            self.run(f"{field}.focus(), {field}.select()")
        self.call("Input.insertText", text=text)

    def choose(self, selector, text):
        """The option of a list that has this text."""
        eventually(lambda: self.run(f"""(() => {{
            const list = document.querySelector({json.dumps(selector)}),
                found = [...(list?.options ?? [])].find((option) => option.text == {json.dumps(text)});
            return found && (found.selected = true) && list.dispatchEvent(new Event("change"));
        }})()"""), what=f"the option {text!r}")

    def press(self, key, code=0):
        """A key by its name: Enter, Tab, ArrowDown, or a letter."""
        codes = {"Enter": 13, "Tab": 9, "Escape": 27, "ArrowLeft": 37, "ArrowUp": 38, "ArrowRight": 39, "ArrowDown": 40}
        text = "\r" if key == "Enter" else key if len(key) == 1 else ""
        for kind in "keyDown", "keyUp":
            self.call("Input.dispatchKeyEvent", type=kind, key=key, windowsVirtualKeyCode=codes.get(key, code),
                      **({"text": text} if text and kind == "keyDown" else {}))

    def choose_files(self, selector, *paths):
        """Into a field of files, as its dialog would."""
        document = self.call("DOM.getDocument")["root"]["nodeId"]
        node = self.call("DOM.querySelector", nodeId=document, selector=selector)["nodeId"]
        self.call("DOM.setFileInputFiles", files=[str(path) for path in paths], nodeId=node)


def _port(profile):
    """Port and path, which Chromium writes there when it listens."""
    try:
        with open(os.path.join(profile, "DevToolsActivePort"), encoding="ascii") as file:
            lines = file.read().split()
        return lines if len(lines) == 2 else None
    except FileNotFoundError:
        return None
