/* result.js - executes one SQL statement, and shows its rows in a table or a plot. */
import { button, copyButton, el, setText } from './dom.js';
import { post, remove } from './api.js';
import { Chart } from './chart.js';
import { count, plural, pretty, preview } from './format.js';
import { List } from './list.js';

const PAGE_ROWS = 1000;
const KEPT_MAX = 10000;
const DRAW_MS = 150;
const WIDTH_ROWS = 50;
const WIDTH_MAX = 60;
const WIDTH_LEAST_MAX = 25;
const FOLDED_ROWS = 20;
const TITLE_MAX = 300;
const NUMBER = /^(BIGINT|DECIMAL|DOUBLE)/;

/* Kept for the next result. */
const kept = { plot: false };

/* Return how many characters wide a column is: as its first values, within limits. */
function widthOf({ name }, i, rows) {
    const lengths = rows.slice(0, WIDTH_ROWS).map(({ cells }) => cells[i] === null ? 4 : cells[i].length);
    return Math.min(WIDTH_MAX, Math.max(6, name.length, ...lengths) + 1);
}

const leastOf = (width) => Math.min(width, WIDTH_LEAST_MAX);

export class Result {
    constructor({ text, signal }) {
        this.signal = signal;
        this.control = new AbortController();
        this.rows = [];
        this.changes = 0;
        this.status = el('p.total', { role: 'status' }, 'Running');
        this.endButton = button('End the query', () => this.end());
        this.tableButton = button('Table', () => this.choose(false), { hidden: true });
        this.plotButton = button('Plot', () => this.choose(true), { hidden: true });
        this.moreButton = button('More rows', () => this.loadMore(), { class: 'more', hidden: true });
        this.message = el('pre.message', { hidden: true });
        this.table = el('div.table');
        this.title = el('h2');
        this.setTitle(text);
        this.element = el('section.answer', {}, el('div.title', {}, this.title, this.status),
        el('div.actions', {}, this.endButton, this.tableButton, this.plotButton),
        this.message, this.table, this.moreButton);
        signal.addEventListener('abort', () => this.close());
    }

    setTitle(text) {
        setText(this.title, text.trim().replace(/\s+/g, ' ').slice(0, TITLE_MAX));
    }

    /* Request a page, without a limit of time. The broker ends the query if the request is aborted. */
    async request(path, body) {
        this.busy = true;
        try {
            return await post(path, { ...body, rows: PAGE_ROWS }, this.control.signal, null);
        } finally {
            this.busy = false;
        }
    }

    /* Execute the first statement of a text, and follow it if it is continuous. Return its response. */
    async execute(text) {
        const began = performance.now();
        const first = await this.request('api/sql', { sql: text });
        this.took = performance.now() - began;
        if (first.available === false) {
            return first;
        }
        this.message.hidden = !first.message;
        setText(this.message, first.message || '');
        if (first.columns) {
            this.showColumns(first);
        } else {
            setText(this.status, '');
            this.element.hidden = !first.message; /* an empty statement */
        }
        this.endButton.hidden = !first.continuous;
        await this.follow(first);
        return first;
    }

    /* Add the pages of a continuous query until it ends. */
    async follow(page) {
        try {
            while (page.continuous && page.next) {
                page = await this.request(`api/sql/${page.next}`);
                this.add(page);
            }
        } catch (error) {
            if (!this.ended) {
                throw error;
            }
        }
        this.ended = true;
        this.endButton.hidden = true;
        this.draw();
    }

    showColumns(page) {
        this.columns = page.columns;
        this.keys = page.keys || [];
        this.byKey = new Map();
        this.chart = new Chart({ columns: this.columns, signal: this.signal });
        this.list = new List({
            label: 'Rows', kind: 'results', signal: this.signal, key: (row) => row.id,
            open: (row) => this.openRow(row),
            columns: this.columns.map(({ name, type }, i) => ({
                id: `column${i}`, title: name, number: NUMBER.test(type), fill: (cell, { cells }) => {
                    setText(cell, preview(cells[i]));
                    cell.classList.toggle('none', cells[i] === null);
                } })),
        });
        this.table.append(this.list.element);
        this.element.append(this.chart.element);
        this.element.append(this.moreButton);
        this.continuous = page.continuous;
        this.add(page);
    }

    /* Add the rows of a page. Rows with a key replace the earlier one; other new rows of a continuous query are put
     * before the others. */
    add(page) {
        const rows = page.rows.map((cells) => ({ id: this.changes++, cells }));
        this.next = page.next;
        this.skipped = page.skipped ? `, ${plural(page.skipped, 'record')} left out: ${page.reason}` : '';
        this.skipped += page.warning ? `; ${page.warning}` : '';
        if (this.keys.length) {
            rows.forEach((row) => this.replace(row));
            this.rows = [...this.byKey.values()];
        } else {
            this.rows = this.continuous ? [...rows.reverse(), ...this.rows].slice(0, KEPT_MAX) :
                [...this.rows, ...rows];
        }
        if (rows.length || !this.list.items) {
            this.planned = this.planned || setTimeout(() => this.draw(), this.list.items ? DRAW_MS : 0);
        }
    }

    /* Replace the row with the same key, or delete it if the new one has only the key. */
    replace(row) {
        const key = JSON.stringify(this.keys.map((i) => row.cells[i]));
        const old = this.byKey.get(key);
        const others = row.cells.filter((_, i) => !this.keys.includes(i));
        if (others.length && others.every((value) => value === null)) {
            this.byKey.delete(key);
        } else if (old) {
            old.cells = row.cells;
        } else {
            this.byKey.set(key, row);
            if (this.byKey.size > KEPT_MAX) {
                this.byKey.delete(this.byKey.keys().next().value);
            }
        }
    }

    draw() {
        clearTimeout(this.planned);
        this.planned = null;
        if (!this.columns || this.signal.aborted) {
            return;
        }
        const drawable = this.chart.kind(this.rows) !== null;
        const plotted = drawable && kept.plot;
        this.setWidths();
        this.tableButton.hidden = this.plotButton.hidden = !drawable;
        this.tableButton.setAttribute('aria-pressed', String(!plotted));
        this.plotButton.setAttribute('aria-pressed', String(plotted));
        this.table.hidden = plotted;
        this.chart.element.hidden = !plotted;
        this.moreButton.hidden = plotted || this.continuous || !(this.next || this.folded);
        setText(this.status, this.summary());
        if (plotted) {
            this.chart.draw(this.rows);
        } else if (this.continuous && !this.keys.length) {
            this.list.setBefore(this.rows);
        } else {
            this.list.set(this.folded ? this.rows.slice(0, FOLDED_ROWS) : this.rows);
        }
        this.table.classList.toggle('wide', this.list.element.offsetWidth > this.table.clientWidth);
    }

    summary() {
        const limit = this.rows.length < KEPT_MAX || !this.continuous ? '' : `, the newest ${count(KEPT_MAX)} are kept`;
        const state = !this.continuous ? ` in ${count(this.took)} ms` : this.ended ? ', ended' : ', live';
        const more = this.next && !this.continuous ? ', there are more' : '';
        return `${plural(this.rows.length, 'row')}${state}${more}${limit}${this.skipped}`;
    }

    /* Give each column the room of its values. A wide table scrolls by itself. */
    setWidths() {
        if (this.widths && this.widthRows >= Math.min(this.rows.length, WIDTH_ROWS)) {
            return;
        }
        this.widthRows = this.rows.length;
        this.widths = this.columns.map((column, i) => widthOf(column, i, this.rows));
        this.list.element.style.setProperty('--columns',
            this.widths.map((width) => `minmax(${leastOf(width)}ch, ${width}fr)`).join(' '));
        this.list.element.style.setProperty('--least',
            `calc(${this.widths.reduce((sum, width) => sum + leastOf(width), 0)}ch + ${16 * this.widths.length}px)`);
    }

    choose(plot) {
        kept.plot = plot;
        this.draw();
    }

    /* Show only the first rows, as another result follows. */
    fold() {
        this.folded = !this.continuous && this.rows.length > FOLDED_ROWS;
        this.draw();
    }

    async loadMore() {
        if (this.folded) {
            this.folded = false;
            this.draw();
            return;
        }
        this.moreButton.disabled = true;
        try {
            this.add(await this.request(`api/sql/${this.next}`));
        } catch (error) {
            if (!this.control.signal.aborted) {
                this.next = null;
                this.fail(error);
            }
        }
        this.moreButton.disabled = false;
        this.draw();
    }

    /* Show why there are no further rows. */
    fail(error) {
        this.endButton.hidden = true;
        this.message.hidden = false;
        this.message.classList.add('failure');
        setText(this.message, error.message);
    }

    /* Release what the broker keeps for the query. */
    close() {
        if (this.busy) {
            this.control.abort();
        } else if (this.next) {
            remove(`api/sql/${this.next}`).catch(() => {});
        }
        this.next = null;
    }

    end() {
        this.ended = true;
        this.endButton.hidden = true;
        this.close();
        setText(this.status, this.columns ? this.summary() : 'ended');
    }

    /* Show all values of a row in a dialog. */
    openRow(row) {
        const dialog = el('dialog.record', {
            'aria-label': 'Row',
            onclose: () => dialog.remove(),
            onclick: (event) => event.target === dialog && dialog.close(),
        }, el('div.title', {}, el('h2', {}, 'Row'), button('Close', () => dialog.close(), { autofocus: true })),
        el('div.body', {}, this.columns.map(({ name, type }, i) => el('section', {},
            el('div.title', {}, el('h3', {}, el('bdi', {}, name), ' ', el('span.total', {}, type)),
                row.cells[i] !== null && copyButton('Copy', () => row.cells[i])),
            el(row.cells[i] === null ? 'pre.content.none' : 'pre.content', { dir: 'auto', tabindex: 0 },
                row.cells[i] === null ? 'null' : pretty(row.cells[i]) || row.cells[i])))));
        document.body.append(dialog);
        dialog.showModal();
    }
}
