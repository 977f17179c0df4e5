/* sql.js - executes SQL statements in the Millrace broker. */
import { button, el, notice, setText } from './dom.js';
import { RequestError } from './api.js';
import { Catalog } from './catalog.js';
import { Editor } from './editor.js';
import { Result } from './result.js';

const RESULTS_MAX = 20; /* each can keep a query open in the broker, which has a limit */

/* Kept while other pages are shown. */
const kept = { text: '' };

const unavailable = () => notice('SQL is not available',
    'The statements run in a Millrace broker, and this console does not use the control socket of one. On the ' +
    'machine of the broker, start the console with --socket and the path of control.sock in the data directory. ' +
    'No access rule limits SQL then.',
    button('Try again', () => location.reload()));

/* Return the position in a text that is `bytes` bytes of UTF-8 after its beginning. */
const positionOf = (text, bytes) => new TextDecoder().decode(new TextEncoder().encode(text).subarray(0, bytes)).length;

class Sql {
    constructor(page, signal) {
        this.page = page;
        this.signal = signal;
        this.run = new AbortController();
        this.shown = [];
        this.results = el('div.outcome');
        this.problem = el('pre.failure', { role: 'alert', hidden: true });
        this.editor = new Editor({ text: kept.text, execute: () => this.execute(), changed: (text) => {
            kept.text = text;
        } });
        this.catalog = new Catalog({ signal, insert: (text, whole) => this.editor.insert(text, whole) });
        page.append(el('div.title', {}, el('h1', {}, 'SQL')), el('div.sql', {},
            el('div.work', {}, this.editor.element, el('div.tools', {},
                button('Execute', () => this.execute(), { class: 'primary', title: 'Ctrl+Enter' })),
            this.problem),
            this.catalog.element, this.results));
        signal.addEventListener('abort', () => this.run.abort());
        this.editor.input.focus({ preventScroll: true });
        this.loadNames();
    }

    /* Load the names for the catalog. If there is no broker for SQL, say so in place of an empty page. */
    async loadNames() {
        try {
            if (!await this.catalog.load() && !this.shown.length) {
                this.page.replaceChildren(el('div.title', {}, el('h1', {}, 'SQL')), unavailable());
            }
        } catch (error) {
            if (!(error instanceof RequestError) && !this.signal.aborted) {
                throw error;
            }
        }
    }

    /* Execute the statements one after the other, to the first error. The queries of the last time end. */
    async execute() {
        const [from, to] = this.editor.chosen();
        const text = this.editor.text.slice(0, to);
        this.run.abort();
        this.run = new AbortController();
        const { signal } = this.run;
        this.editor.unmark();
        this.problem.hidden = true;
        this.results.replaceChildren();
        this.shown = [];
        if (text.slice(from).trim()) {
            this.catalog.remember(text.slice(from).trim());
        }
        for (let at = from; text.slice(at).trim() && !signal.aborted;) {
            at = await this.executeAt(text, at, signal);
        }
        if (!signal.aborted) {
            this.loadNames();
        }
    }

    /* Execute the statement at a position. Return the position after it, or the end of the text after an error. */
    async executeAt(text, at, signal) {
        /* With spaces in place of the earlier statements, positions and line numbers are those of the whole text. */
        const sent = text.slice(0, at).replace(/[^\n]/g, ' ') + text.slice(at);
        const result = new Result({ text: text.slice(at), signal });
        this.results.append(result.element);
        this.shown.push(result);
        if (this.shown.length > RESULTS_MAX) {
            const oldest = this.shown.shift();
            oldest.close();
            oldest.element.remove();
        }
        try {
            const { available, end } = await result.execute(sent);
            if (available === false) {
                this.results.replaceChildren(unavailable());
                return text.length;
            }
            const next = positionOf(sent, end);
            result.setTitle(text.slice(at, next));
            if (text.slice(next).trim()) {
                result.fold();
            }
            return next;
        } catch (error) {
            if (!signal.aborted && !result.ended) {
                this.showError(error, sent, result);
            }
            return text.length;
        }
    }

    /* Show an error: below the rows if there are some, else below the text, where its place is marked. */
    showError(error, sent, result) {
        if (!(error instanceof RequestError)) {
            throw error;
        }
        if (result.columns) {
            result.fail(error);
            return;
        }
        result.element.hidden = true;
        this.problem.hidden = false;
        setText(this.problem, error.message);
        const { at, to } = error.details || {};
        if (to) {
            this.editor.mark(positionOf(sent, at), positionOf(sent, to));
        }
    }
}

export function showSql(page, { signal }) {
    return new Sql(page, signal);
}
