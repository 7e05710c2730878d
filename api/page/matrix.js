/* SPDX-License-Identifier: Apache-2.0 */
/* matrix.js - shows a matrix product as a heat map, with a movable window of its numbers. */
import { json } from "./api.js";
import { autoDraw, prepareCanvas, themeValue } from "./canvas.js";
import { h, panel } from "./dom.js";
import { bytes, number } from "./format.js";
import { download } from "./download.js";

const CELLS = 200; /* maximum side of the heat map */
const ROWS = 10; /* of the window */
const SMALL = 10; /* a product with at most this many rows and columns gets no heat map */

/* How the gateway reduced the product for the map. */
const BY = { mean: "; the map shows means of blocks", sample: "; the map shows one number of each block" };

/* Colours from the smallest to the largest number, for each theme. */
const STOPS = {
    light: [
        [246, 248, 240],
        [182, 216, 205],
        [86, 158, 168],
        [24, 92, 118],
        [14, 40, 62],
    ],
    dark: [
        [16, 26, 34],
        [18, 66, 88],
        [38, 124, 136],
        [126, 190, 170],
        [240, 244, 214],
    ],
};

function shade(part) {
    const stops = STOPS[document.documentElement.dataset.theme],
        at = Math.max(0, Math.min(0.9999, part)) * 4,
        i = Math.floor(at);
    return stops[i].map((value, n) => Math.round(value + (stops[i + 1][n] - value) * (at - i)));
}

/** Six significant digits. A large number gets an exponent, since zeros in place of its digits would look exact. */
const formatRounded = (value) => (Math.abs(value) < 99999.5 ? value.toPrecision(6) : value.toExponential(5));

/** Whole numbers in full, as far as the browser holds them exactly. */
function formatValue(value) {
    if (Number.isSafeInteger(value)) return number(value);
    return Math.abs(value) < 1e6 && Number(value.toPrecision(6)) === value ? String(value) : formatRounded(value);
}

/** The gateway has rounded the numbers of the map to six digits. */
const formatBound = (value) => (Math.abs(value) < 1e6 ? formatValue(value) : formatRounded(value));

class Product {
    constructor(job, { rows, cols, C: cells }) {
        const known = cells.flat().filter((value) => value !== null);
        this.job = job;
        this.size = [rows, cols];
        this.cells = cells;
        this.range = [
            known.reduce((a, b) => Math.min(a, b), Infinity),
            known.reduce((a, b) => Math.max(a, b), -Infinity),
        ];
        this.at = [0, 0];
        this.requested = "";
        this.where = h("p", { class: "soft", "aria-live": "polite" });
        this.table = h("table");
        this.numbers = h("div", { class: "cells", tabindex: 0, role: "region", "aria-label": "Numbers" }, this.table);
        this.isSmall = rows <= SMALL && cols <= SMALL;
        this.body = this.isSmall
            ? this.numbers
            : h("div", { class: "heat" }, this.makeMap(), h("div", null, this.where, this.numbers));
        new ResizeObserver(() => this.load()).observe(this.numbers);
    }

    /* ---- the heat map ---- */

    makeMap() {
        const ramp = h("canvas", { "aria-hidden": "true" });
        this.map = h("canvas", { class: "map", tabindex: 0, role: "img", "aria-label": "Heat map, not loaded yet" });
        this.redraw = autoDraw(this.map, () => this.drawMap());
        autoDraw(ramp, () => {
            const [c, width, height] = prepareCanvas(ramp);
            for (let x = 0; x < width; x++) {
                c.fillStyle = `rgb(${shade(x / width)})`;
                c.fillRect(x, 0, 1, height);
            }
        });
        const point = (e) => {
            if (e.buttons || e.type === "click")
                this.move(
                    (e.offsetY / this.map.clientHeight) * this.size[0],
                    (e.offsetX / this.map.clientWidth) * this.size[1],
                );
        };
        this.map.addEventListener("click", point);
        this.map.addEventListener("pointermove", point);
        this.map.addEventListener("keydown", (e) => this.onKey(e));
        return h(
            "div",
            null,
            this.map,
            h("div", { class: "ramp" }, formatBound(this.range[0]), ramp, formatBound(this.range[1])),
        );
    }

    drawMap() {
        const rows = this.cells.length,
            cols = this.cells[0].length,
            image = new ImageData(cols, rows),
            [low, high] = this.range,
            small = new OffscreenCanvas(cols, rows);
        this.cells.flat().forEach((value, i) => {
            if (value !== null) image.data.set([...shade(high > low ? (value - low) / (high - low) : 0.5), 255], i * 4);
        });
        small.getContext("2d").putImageData(image, 0, 0);
        const [c, width, height] = prepareCanvas(this.map);
        c.imageSmoothingEnabled = false;
        c.drawImage(small, 0, 0, width, height);
        /* The window may be smaller than a pixel, so a fixed-size frame marks it. */
        const x = Math.max(4, Math.min(width - 16, (this.at[1] / this.size[1]) * width - 6)),
            y = Math.max(4, Math.min(height - 16, (this.at[0] / this.size[0]) * height - 6));
        for (const [color, wide] of [
            ["surface", 5],
            ["text", 2],
        ]) {
            c.strokeStyle = themeValue(color);
            c.lineWidth = wide;
            c.strokeRect(x, y, 12, 12);
        }
    }

    onKey(e) {
        const by = {
                ArrowUp: [-ROWS, 0],
                ArrowDown: [ROWS, 0],
                ArrowLeft: [0, -this.columns()],
                ArrowRight: [0, this.columns()],
            }[e.key],
            times = e.shiftKey ? 10 : 1;
        if (!by) return;
        e.preventDefault();
        this.move(this.at[0] + by[0] * times, this.at[1] + by[1] * times);
    }

    /* ---- the window ---- */

    columns() {
        return this.isSmall
            ? this.size[1]
            : Math.max(2, Math.min(12, this.size[1], Math.floor((this.numbers.clientWidth - 44) / 74)));
    }

    move(row, column) {
        this.at = [
            Math.max(0, Math.min(this.size[0] - ROWS, Math.round(row))),
            Math.max(0, Math.min(this.size[1] - this.columns(), Math.round(column))),
        ];
        this.redraw();
        this.load();
    }

    async load() {
        const [row, column] = this.at,
            toRow = Math.min(this.size[0], row + ROWS),
            toColumn = Math.min(this.size[1], column + this.columns()),
            name = `rows=${row}:${toRow}&cols=${column}:${toColumn}`;
        if (name === this.requested || !this.numbers.clientWidth) return;
        this.requested = name;
        const answer = await json("GET", `/jobs/${this.job.id}/result?${name}`).catch((problem) => ({ problem }));
        if (name !== this.requested) return; /* the window has moved meanwhile */
        this.where.textContent =
            answer.problem?.message ??
            `Rows ${number(row)} to ${number(toRow - 1)}, columns ${number(column)} to ${number(toColumn - 1)}`;
        this.map?.setAttribute(
            "aria-label",
            `Heat map of ${this.size[0]} by ${this.size[1]} numbers. ${this.where.textContent} are shown as numbers; arrow keys move them.`,
        );
        this.table.replaceChildren(...(answer.C ? this.rows(answer.C) : []));
    }

    rows(C) {
        const [row, column] = this.at;
        return [
            h(
                "thead",
                null,
                h(
                    "tr",
                    null,
                    h("td"),
                    C[0].map((_, j) => h("th", { scope: "col" }, number(column + j))),
                ),
            ),
            h(
                "tbody",
                null,
                C.map((line, i) =>
                    h(
                        "tr",
                        null,
                        h("th", { scope: "row" }, number(row + i)),
                        line.map((value) => h("td", null, formatValue(value))),
                    ),
                ),
            ),
        ];
    }
}

export function matrix(job) {
    const note = h("p"),
        box = h("div");
    json("GET", `/jobs/${job.id}/result?reduce=${CELLS}`).then(
        (picture) => {
            const isWhole = picture.C.length === picture.rows && picture.C[0].length === picture.cols;
            note.textContent = `${number(picture.rows)} × ${number(picture.cols)} numbers${isWhole ? "" : BY[picture.by]}`;
            box.replaceChildren(new Product(job, picture).body);
        },
        (problem) => {
            box.textContent = problem.message;
        },
    );
    return panel(
        "Result",
        note,
        h(
            "div",
            { class: "body" },
            box,
            h(
                "div",
                { class: "buttons" },
                download(job, "application/x-npy", `.npy, ${bytes(job.result.size)}`),
                download(job, "application/json", "JSON"),
                download(job, "text/csv", "CSV"),
            ),
        ),
    );
}
