/* SPDX-License-Identifier: Apache-2.0 */
/* canvas.js - drawing on a canvas in CSS pixels, in the colours of the page. */

let palette = {};
document.addEventListener("theme", () => {
    palette = {};
});

/** A colour or font by the name of its custom property in style.css. */
export const themeValue = (name) =>
    (palette[name] ??= getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim());

export const kindColour = (name) => themeValue(`kind-${name}`) || themeValue("edge");

/** Clears the canvas and scales it to the screen. Returns context, width and height; the default height is the
 * CSS's. */
export function prepareCanvas(canvas, height) {
    if (height) canvas.style.height = `${height}px`;
    const width = canvas.clientWidth,
        cssHeight = height ?? canvas.clientHeight,
        ratio = devicePixelRatio || 1;
    if (canvas.width !== Math.round(width * ratio) || canvas.height !== Math.round(cssHeight * ratio)) {
        canvas.width = Math.round(width * ratio);
        canvas.height = Math.round(cssHeight * ratio);
    }
    const c = canvas.getContext("2d");
    c.setTransform(ratio, 0, 0, ratio, 0, 0);
    c.clearRect(0, 0, width, cssHeight);
    c.globalAlpha = 1;
    c.font = `11px ${themeValue("font")}`;
    c.textBaseline = "alphabetic";
    return [c, width, cssHeight];
}

export function drawText(c, text, x, y, color = "text-3", align = "left") {
    c.globalAlpha = 1;
    c.fillStyle = themeValue(color);
    c.textAlign = align;
    c.fillText(text, x, y);
}

/** Calls draw when the canvas is laid out or resized, and when the theme changes. Returns a function that redraws. */
export function autoDraw(canvas, draw) {
    const redraw = () => {
        if (canvas.clientWidth) draw();
    };
    const observer = new ResizeObserver(redraw),
        onTheme = () => (canvas.isConnected ? redraw() : stop());
    const stop = () => {
        observer.disconnect();
        document.removeEventListener("theme", onTheme);
    };
    observer.observe(canvas);
    document.addEventListener("theme", onTheme);
    return redraw;
}
