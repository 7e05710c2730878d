/* SPDX-License-Identifier: Apache-2.0 */
/* charts.js - charts of the fleet's history: backlog above, slots below, on one time axis. An unknown value is null,
 * and leaves a gap. */
import { prepareCanvas, themeValue, kindColour, drawText } from "./canvas.js";
import { timeOfDay, plural, number, sum } from "./format.js";

const isKnown = (value) => value !== null;

/* Adds the lists element by element. */
const sumLists = (lists) =>
    (lists[0] ?? []).map((_, i) => (isKnown(lists[0][i]) ? sum(lists.map((list) => list[i] ?? 0)) : null));

/** Converts a response of GET /history into the charts' data, cut to the last `hours`.
 * @returns {any} */
export function prepareHistory({ step, from, series }, hours) {
    const kinds = Object.entries(series.kinds),
        all = (name) => sumLists(kinds.map(([, lists]) => lists[name])),
        start = Date.parse(from);
    const lists = {
        time: series.workers.map((_, i) => start + (i + 1) * step * 1000),
        waiting: all("pending"),
        workers: series.workers,
        slots: series.slots,
        busy: series.busy,
        accepted: all("accepted"),
        completed: all("completed"),
        failed: all("failed"),
    };
    const last = (list) => list.slice(-Math.round((hours * 3600) / step));
    const cut = Object.fromEntries(Object.entries(lists).map(([name, list]) => [name, last(list)]));
    return { ...cut, step, kinds: kinds.map(([name, { pending }]) => [name, last(pending)]) };
}

/** Returns the jobs per second in the last minute, or null if unknown. */
export function rate(data, name) {
    const near = data[name].slice(-Math.max(1, Math.round(60 / data.step))).filter(isKnown);
    return near.length ? sum(near) / near.length / data.step : null;
}

/* Returns the first and last index of each segment without a gap. */
function segments(values) {
    const found = [];
    values.forEach((value, i) => {
        if (!isKnown(value)) return;
        if (i && isKnown(values[i - 1])) found.at(-1)[1] = i;
        else found.push([i, i]);
    });
    return found;
}

/* Rounds up to a round number, for the top of an axis. */
function roundUp(most) {
    const power = 10 ** Math.floor(Math.log10(Math.max(most, 1)));
    return [1, 2, 4, 6, 8, 10].map((m) => m * power).find((m) => m >= most);
}

const maximum = (values) => values.reduce((a, b) => Math.max(a, b ?? 0), 0);

/* ---- backlog and workers --------------------------------------------------------------------- */

function drawScale(c, width, y, most, unit) {
    for (const part of most % 2 ? [1] : [0.5, 1]) {
        c.fillStyle = themeValue("line");
        c.fillRect(0, Math.round(y(most * part)), width, 1);
        drawText(c, `${number(most * part)}${part === 1 ? ` ${unit}` : ""}`, 0, y(most * part) - 4);
    }
}

function area(c, from, to, x, top, bottom) {
    c.beginPath();
    for (let i = from; i <= to; i++) c.lineTo(x(i), top(i));
    for (let i = to; i >= from; i--) c.lineTo(x(i), bottom(i));
    c.fill();
}

function drawBacklog(c, data, x, y) {
    const base = data.time.map(() => 0);
    c.globalAlpha = 0.82;
    for (const [name, waiting] of data.kinds) {
        c.fillStyle = kindColour(name);
        for (const [from, to] of segments(waiting))
            area(
                c,
                from,
                to,
                x,
                (i) => y(base[i] + waiting[i]),
                (i) => y(base[i]),
            );
        waiting.forEach((value, i) => {
            base[i] += value ?? 0;
        });
    }
    c.globalAlpha = 1;
}

function drawSlots(c, data, x, y, floor) {
    c.fillStyle = themeValue("accent");
    c.globalAlpha = 0.34;
    for (const [from, to] of segments(data.busy))
        area(
            c,
            from,
            to,
            x,
            (i) => y(Math.min(data.busy[i], data.slots[i])),
            () => floor,
        );
    c.globalAlpha = 1;
    c.strokeStyle = themeValue("text-2");
    c.lineWidth = 1.5;
    c.lineJoin = "round";
    for (const [from, to] of segments(data.slots)) {
        c.beginPath();
        for (let i = from; i <= to; i++) {
            if (i > from && data.slots[i] !== data.slots[i - 1]) c.lineTo(x(i), y(data.slots[i - 1]));
            c.lineTo(x(i), y(data.slots[i]));
        }
        c.stroke();
    }
}

/* Writes the number of workers wherever it is constant for long enough to fit the label. */
function labelWorkers(c, data, x, y) {
    let edge = -1;
    for (let i = 1, from = 0; i <= data.time.length; i++) {
        if (i < data.time.length && data.workers[i] === data.workers[from]) continue;
        const text = edge < 0 ? plural(data.workers[from] ?? 0, "worker") : String(data.workers[from]),
            half = c.measureText(text).width / 2,
            middle = (x(from) + x(i - 1)) / 2;
        if (data.workers[from] && x(i - 1) - x(from) > half * 2 + 8 && middle - half > edge + 10) {
            drawText(c, text, middle, y(data.slots[from]) - 5, "text-2", "center");
            edge = middle + half;
        }
        from = i;
    }
}

function labelTimes(c, data, x, width, floor) {
    const span = data.step * data.time.length,
        every = (span <= 900 ? 180 : span <= 3600 ? 600 : span <= 21600 ? 3600 : 14400) * (width < 480 ? 2 : 1) * 1000;
    const shift = new Date().getTimezoneOffset() * 60000,
        first = data.time[0];
    for (let t = Math.ceil((first - shift) / every) * every + shift; t < data.time.at(-1); t += every) {
        const at = x((t - first) / 1000 / data.step);
        if (at < 16 || at > width - 44) continue;
        c.fillStyle = themeValue("line-strong");
        c.fillRect(Math.round(at), floor, 1, 4);
        drawText(c, timeOfDay(t, false).split(", ").pop(), at, floor + 16, "text-3", "center");
    }
    drawText(c, "now", width, floor + 16, "text-2", "right");
}

/** at: the index of the cursor, or undefined. Returns a function that maps an x coordinate to an index. */
export function drawHistory(canvas, data, at) {
    const [c, width, height] = prepareCanvas(canvas),
        last = data.time.length - 1,
        split = Math.round(height * 0.54),
        low = split + 32,
        floor = height - 22;
    const waiting = roundUp(Math.max(maximum(data.waiting) * 1.04, 4)),
        slots = roundUp(Math.max(maximum(data.slots) * 1.15, 4));
    const x = (i) => (i / last) * (width - 1) + 0.5,
        y = (v) => split - (v / waiting) * (split - 18),
        z = (v) => floor - (v / slots) * (floor - low);
    drawScale(c, width, y, waiting, "waiting");
    drawScale(c, width, z, slots, "slots");
    drawBacklog(c, data, x, y);
    drawSlots(c, data, x, z, floor);
    labelWorkers(c, data, x, z);
    c.fillStyle = themeValue("line-strong");
    c.fillRect(0, split, width, 1);
    c.fillRect(0, floor, width, 1);
    labelTimes(c, data, x, width, floor);
    if (at !== undefined) {
        c.fillStyle = themeValue("text-2");
        c.fillRect(Math.round(x(at)), 10, 1, floor - 10);
    }
    return (px) => Math.max(0, Math.min(last, Math.round((px / width) * last)));
}

/* ---- sparklines ---------------------------------------------------------------------------------- */

export function drawSparkline(canvas, values, colour) {
    const [c, width, height] = prepareCanvas(canvas),
        most = Math.max(maximum(values), 0.01) * 1.08,
        x = (i) => (i / (values.length - 1)) * (width - 4),
        y = (v) => height - 1.5 - (v / most) * (height - 4);
    const smoothed = values.map((value, i) => {
        /* a moving average hides the noise between intervals */
        const near = values.slice(Math.max(0, i - 3), i + 4).filter(isKnown);
        return isKnown(value) ? sum(near) / near.length : null;
    });
    c.strokeStyle = c.fillStyle = themeValue(colour);
    c.lineWidth = 1.5;
    c.lineJoin = "round";
    for (const [from, to] of segments(smoothed)) {
        c.globalAlpha = 0.1;
        area(
            c,
            from,
            to,
            x,
            (i) => y(smoothed[i]),
            () => height,
        );
        c.globalAlpha = 1;
        c.beginPath();
        for (let i = from; i <= to; i++) c.lineTo(x(i), y(smoothed[i]));
        c.stroke();
    }
    if (!isKnown(smoothed.at(-1) ?? null)) return;
    c.beginPath();
    c.arc(width - 4, y(smoothed.at(-1)), 2.5, 0, 7);
    c.fill();
}
