/* SPDX-License-Identifier: Apache-2.0 */
/* charts.js - the past hours as pictures: what waited above, who worked below, on one axis of time.
 *
 * A number that nobody knows is null, and leaves a gap. */
import { fit, paint, paintKind, write } from "./canvas.js";
import { clock, many, number, sum } from "./format.js";

const isKnown = (value) => value !== null;

/* Adds what kinds have at the same time. */
const together = (lists) =>
    (lists[0] ?? []).map((_, i) => (isKnown(lists[0][i]) ? sum(lists.map((list) => list[i] ?? 0)) : null));

/** What GET /history answers, as the pictures take it: the last of these hours.
 * @returns {any} */
export function prepare({ step, from, series }, hours) {
    const kinds = Object.entries(series.kinds),
        all = (name) => together(kinds.map(([, lists]) => lists[name])),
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

/** Jobs a second over the last minute that is known, or null. */
export function rate(data, name) {
    const near = data[name].slice(-Math.max(1, Math.round(60 / data.step))).filter(isKnown);
    return near.length ? sum(near) / near.length / data.step : null;
}

/* The first and the last place of each stretch without a gap. */
function stretches(values) {
    const found = [];
    values.forEach((value, i) => {
        if (!isKnown(value)) return;
        if (i && isKnown(values[i - 1])) found.at(-1)[1] = i;
        else found.push([i, i]);
    });
    return found;
}

/* The end of a scale: a round number that is no less. */
function nice(most) {
    const power = 10 ** Math.floor(Math.log10(Math.max(most, 1)));
    return [1, 2, 4, 6, 8, 10].map((m) => m * power).find((m) => m >= most);
}

const greatest = (values) => values.reduce((a, b) => Math.max(a, b ?? 0), 0);

/* ---- backlog and workers --------------------------------------------------------------------- */

function drawScale(c, width, y, most, unit) {
    for (const part of most % 2 ? [1] : [0.5, 1]) {
        c.fillStyle = paint("line");
        c.fillRect(0, Math.round(y(most * part)), width, 1);
        write(c, `${number(most * part)}${part === 1 ? ` ${unit}` : ""}`, 0, y(most * part) - 4);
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
        c.fillStyle = paintKind(name);
        for (const [from, to] of stretches(waiting))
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
    c.fillStyle = paint("accent");
    c.globalAlpha = 0.34;
    for (const [from, to] of stretches(data.busy))
        area(
            c,
            from,
            to,
            x,
            (i) => y(Math.min(data.busy[i], data.slots[i])),
            () => floor,
        );
    c.globalAlpha = 1;
    c.strokeStyle = paint("text-2");
    c.lineWidth = 1.5;
    c.lineJoin = "round";
    for (const [from, to] of stretches(data.slots)) {
        c.beginPath();
        for (let i = from; i <= to; i++) {
            if (i > from && data.slots[i] !== data.slots[i - 1]) c.lineTo(x(i), y(data.slots[i - 1]));
            c.lineTo(x(i), y(data.slots[i]));
        }
        c.stroke();
    }
}

/* The number of workers stands where it stays the same for a while. */
function writeWorkers(c, data, x, y) {
    let edge = -1;
    for (let i = 1, from = 0; i <= data.time.length; i++) {
        if (i < data.time.length && data.workers[i] === data.workers[from]) continue;
        const text = edge < 0 ? many(data.workers[from] ?? 0, "worker") : String(data.workers[from]),
            half = c.measureText(text).width / 2,
            middle = (x(from) + x(i - 1)) / 2;
        if (data.workers[from] && x(i - 1) - x(from) > half * 2 + 8 && middle - half > edge + 10) {
            write(c, text, middle, y(data.slots[from]) - 5, "text-2", "center");
            edge = middle + half;
        }
        from = i;
    }
}

function writeTimes(c, data, x, width, floor) {
    const span = data.step * data.time.length,
        every = (span <= 900 ? 180 : span <= 3600 ? 600 : span <= 21600 ? 3600 : 14400) * (width < 480 ? 2 : 1) * 1000;
    const shift = new Date().getTimezoneOffset() * 60000,
        first = data.time[0];
    for (let t = Math.ceil((first - shift) / every) * every + shift; t < data.time.at(-1); t += every) {
        const at = x((t - first) / 1000 / data.step);
        if (at < 16 || at > width - 44) continue;
        c.fillStyle = paint("line-strong");
        c.fillRect(Math.round(at), floor, 1, 4);
        write(c, clock(t, false).split(", ").pop(), at, floor + 16, "text-3", "center");
    }
    write(c, "now", width, floor + 16, "text-2", "right");
}

/** at: the place that somebody points at, undefined: none. Returns a function that finds the place under x. */
export function drawPast(canvas, data, at) {
    const [c, width, tall] = fit(canvas),
        last = data.time.length - 1,
        split = Math.round(tall * 0.54),
        low = split + 32,
        floor = tall - 22;
    const waiting = nice(Math.max(greatest(data.waiting) * 1.04, 4)),
        slots = nice(Math.max(greatest(data.slots) * 1.15, 4));
    const x = (i) => (i / last) * (width - 1) + 0.5,
        y = (v) => split - (v / waiting) * (split - 18),
        z = (v) => floor - (v / slots) * (floor - low);
    drawScale(c, width, y, waiting, "waiting");
    drawScale(c, width, z, slots, "slots");
    drawBacklog(c, data, x, y);
    drawSlots(c, data, x, z, floor);
    writeWorkers(c, data, x, z);
    c.fillStyle = paint("line-strong");
    c.fillRect(0, split, width, 1);
    c.fillRect(0, floor, width, 1);
    writeTimes(c, data, x, width, floor);
    if (at !== undefined) {
        c.fillStyle = paint("text-2");
        c.fillRect(Math.round(x(at)), 10, 1, floor - 10);
    }
    return (px) => Math.max(0, Math.min(last, Math.round((px / width) * last)));
}

/* ---- a line beside a number --------------------------------------------------------------------- */

export function drawLine(canvas, values, colour) {
    const [c, width, tall] = fit(canvas),
        most = Math.max(greatest(values), 0.01) * 1.08,
        x = (i) => (i / (values.length - 1)) * (width - 4),
        y = (v) => tall - 1.5 - (v / most) * (tall - 4);
    const soft = values.map((value, i) => {
        /* what changes from one interval to the next is no course */
        const near = values.slice(Math.max(0, i - 3), i + 4).filter(isKnown);
        return isKnown(value) ? sum(near) / near.length : null;
    });
    c.strokeStyle = c.fillStyle = paint(colour);
    c.lineWidth = 1.5;
    c.lineJoin = "round";
    for (const [from, to] of stretches(soft)) {
        c.globalAlpha = 0.1;
        area(
            c,
            from,
            to,
            x,
            (i) => y(soft[i]),
            () => tall,
        );
        c.globalAlpha = 1;
        c.beginPath();
        for (let i = from; i <= to; i++) c.lineTo(x(i), y(soft[i]));
        c.stroke();
    }
    if (!isKnown(soft.at(-1) ?? null)) return;
    c.beginPath();
    c.arc(width - 4, y(soft.at(-1)), 2.5, 0, 7);
    c.fill();
}
