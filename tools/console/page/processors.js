/* processors.js - the processors and their topics as a graph, and the page of one processor. */
import { el, notice, setText, showFailure, svg } from './dom.js';
import { get, poll } from './api.js';
import { bytes, count, moment, plural, rate } from './format.js';
import { place } from './layers.js';
import { Plot } from './plot.js';

const HEIGHT = 54;
const PROCESSOR_HEIGHT = 72;
/* The ways to lay out the graph, best first: from left to right, the same closer together, from top to bottom. */
const LAYOUTS = [
    { upright: false, width: 184, gap: 18, layerGap: 64 },
    { upright: false, width: 160, gap: 18, layerGap: 40 },
    { upright: true, width: 184, gap: 18, layerGap: 44 },
    { upright: true, width: 144, gap: 10, layerGap: 44 },
    { upright: true, width: 108, gap: 8, layerGap: 44 },
];
const SCROLLING = 3;

function lastRate({ rates }) {
    return rates && rates.length ? rates[rates.length - 1][1] : null;
}
const addressOf = (processor) => `#/processors/${encodeURIComponent(processor.name)}`;
const topicAddress = (name) => `#/topics/${encodeURIComponent(name)}`;
const deadTopic = (processor) => `${processor.name}.dead`;

const warningsOf = (processor) => processor.warnings || [];

/* Return the CSS class for a processor: good (running or finished, no warning), bad (failed) or waiting (all others). */
function toneOf(processor) {
    const good = warningsOf(processor).length ? 'waiting' : 'good';
    return { RUNNING: good, FINISHED: good, FAILED: 'bad' }[processor.state.toUpperCase()] || 'waiting';
}

/* Return the nodes and edges: topics that a processor reads or writes, the processors, and topics of dead letters. */
function graphOf(processors) {
    const nodes = new Map();
    const edges = new Map();
    const add = (id, node) => nodes.has(id) || nodes.set(id, { id, ...node });
    const link = (from, to, dead = false) => edges.set(`${from} ${to}`, { from, to, dead });
    for (const processor of processors) {
        const id = `p:${processor.name}`;
        processor.inputs.forEach((name) => {
            add(`t:${name}`, { topic: name });
            link(`t:${name}`, id);
        });
        add(id, { processor: processor.name });
        processor.outputs.forEach((name) => {
            add(`t:${name}`, { topic: name });
            link(id, `t:${name}`);
        });
        if (processor.dead) {
            add(`t:${deadTopic(processor)}`, { topic: deadTopic(processor), dead: true });
            link(id, `t:${deadTopic(processor)}`, true);
        }
    }
    return { nodes: [...nodes.values()], edges: [...edges.values()] };
}

const heightOf = (node) => node.topic === undefined ? PROCESSOR_HEIGHT : HEIGHT;

/* Return the path of an edge through its bends, along x in a wide page and along y in a narrow one. */
function pathOf(chain, upright) {
    const point = (along, across) => upright ? `${across},${along}` : `${along},${across}`;
    const back = chain[0].start > chain[chain.length - 1].start;
    const exit = (item) => back ? item.start : item.end;
    const entry = (item) => back ? item.end : item.start;
    let path = `M${point(exit(chain[0]), chain[0].center)}`;
    chain.slice(1).forEach((item, i) => {
        const from = chain[i];
        const middle = (exit(from) + entry(item)) / 2;
        path += `C${point(middle, from.center)} ${point(middle, item.center)} ${point(entry(item), item.center)}`;
        if (i < chain.length - 2) {
            path += `L${point(exit(item), item.center)}`;
        }
    });
    return path;
}

class Graph {
    constructor() {
        this.element = el('div.graph', { role: 'group', 'aria-label': 'Graph of topics and processors' });
        this.shape = '';
        this.details = new Map();
    }

    /* Draw the graph again only if its shape or the room has changed; else only the figures. */
    show(processors, topics) {
        const graph = graphOf(processors);
        const room = this.element.clientWidth - 8;
        const shape = JSON.stringify([graph, room]);
        if (shape !== this.shape) {
            this.shape = shape;
            this.draw(graph, room);
        }
        const byName = new Map(processors.map((processor) => [processor.name, processor]));
        for (const node of graph.nodes) {
            const processor = node.processor !== undefined && byName.get(node.processor);
            const detail = this.details.get(node.id);
            setText(detail, processor ? this.processorState(processor) : this.topicDetail(topics.get(node.topic)));
            if (processor) {
                const dead = processor.dead ? ` · ${count(processor.dead)} dead` : '';
                setText(detail.nextSibling, `lag ${count(processor.lag)}${dead}`);
            }
            detail.parentElement.dataset.tone = processor ? toneOf(processor) : '';
        }
    }

    processorState(processor) {
        const speed = lastRate(processor);
        return processor.state.toLowerCase() + (speed === null ? '' : ` · ${rate(speed)}/s`);
    }

    topicDetail(topic) {
        if (!topic) {
            return 'not there yet';
        }
        return plural(topic.records, 'record') + (topic.rate ? ` · ${rate(topic.rate)}/s` : '');
    }

    /* Return the first layout that has room; if none has, one that can be read and scrolls. */
    choose({ nodes, edges }, room) {
        let layout;
        for (const way of [...LAYOUTS, LAYOUTS[SCROLLING]]) {
            const sized = nodes.map((node) => way.upright ? { ...node, breadth: way.width, depth: heightOf(node) } :
                { ...node, breadth: heightOf(node), depth: way.width });
            layout = { ...way, ...place(sized, edges, way) };
            if ((way.upright ? layout.breadth : layout.depth) <= room) {
                break;
            }
        }
        return layout;
    }

    draw({ nodes, edges }, room) {
        const layout = this.choose({ nodes, edges }, room);
        const { upright, width } = layout;
        const [across, along] = upright ? [layout.breadth, layout.depth] : [layout.depth, layout.breadth];
        const lines = svg('svg', { width: across, height: along, 'aria-hidden': 'true' },
            svg('defs', {}, svg('marker', { id: 'arrow', viewBox: '0 0 8 8', refX: 7, refY: 4, markerWidth: 7,
                markerHeight: 7, orient: 'auto' }, svg('path', { d: 'M0 0L8 4L0 8z' }))),
            layout.edges.map((chain, i) => svg(edges[i].dead ? 'path.edge.dead' : 'path.edge',
                { d: pathOf(chain, upright), 'marker-end': 'url(#arrow)' })));
        this.details.clear();
        const boxes = nodes.map((node) => this.createNode(node, layout.nodes.get(node.id), width, upright));
        const sheet = el('div.sheet', {}, lines, boxes);
        sheet.style.width = `${across}px`;
        sheet.style.height = `${along}px`;
        this.element.replaceChildren(sheet);
    }

    createNode(node, { center, start }, width, upright) {
        const name = node.topic === undefined ? node.processor : node.topic;
        const detail = el('span.detail');
        const kind = node.topic === undefined ? 'processor' : node.dead ? 'dead' : 'topic';
        const href = node.topic === undefined ? addressOf({ name }) : topicAddress(name);
        const box = el(`a.node.${kind}`, { href, title: name },
            el('bdi.name', {}, name), detail, node.topic === undefined && el('span.detail'));
        box.style.left = `${upright ? center - width / 2 : start}px`;
        box.style.top = `${upright ? start : center - heightOf(node) / 2}px`;
        box.style.width = `${width}px`;
        box.style.height = `${heightOf(node)}px`;
        this.details.set(node.id, detail);
        return box;
    }
}

const load = async (signal) => {
    const [answer, { topics }] = await Promise.all([get('api/processors', {}, signal), get('api/topics', {}, signal)]);
    return { ...answer, topics: new Map(topics.map((topic) => [topic.name, topic])) };
};

function emptyNotice(available) {
    return available ?
        notice('No processor is loaded', 'A processor reads topics and writes topics. Make one and load it:',
            el('pre', {}, 'millrace process new NAME\nmake -C NAME\nmillrace process load NAME/NAME.so')) :
        notice('Processors are not available', 'They run in a Millrace broker, and this console does not use the ' +
            'control socket of one. On the machine of the broker, start the console with --socket and the path of ' +
            'control.sock in the data directory.');
}

export function showProcessors(page, { signal }) {
    const total = el('p.total', { role: 'status' }, 'Loading');
    const graph = new Graph();
    const errors = el('ul.errors');
    const warnings = el('ul.warnings');
    const empty = el('div', { hidden: true });
    let last = null;
    const show = (answer) => {
        last = answer;
        const { available, processors, topics } = answer;
        setText(total, available ? plural(processors.length, 'processor') : '');
        empty.hidden = processors.length > 0;
        graph.element.hidden = processors.length === 0;
        if (processors.length) {
            graph.show(processors, topics);
        } else {
            empty.replaceChildren(emptyNotice(available));
        }
        const line = (processor, text) => el('li', {},
            el('a', { href: addressOf(processor) }, el('bdi', {}, processor.name)), ': ', el('bdi', {}, text));
        errors.replaceChildren(...processors.filter(({ error }) => error).map((one) => line(one, one.error)));
        warnings.replaceChildren(...processors.flatMap((one) => warningsOf(one).map(({ text }) => line(one, text))));
    };
    page.append(el('div.title', {}, el('h1', {}, 'Processors'), total), errors, warnings, graph.element, empty);
    window.addEventListener('resize', () => last && show(last), { signal });
    poll({ load, show, signal, fail: (error) => showFailure(page, 'The processors cannot be shown', error) });
}

function stateFactsOf({ state_size: size }) {
    return size ? [
        ['State in memory', [bytes(size.memory_bytes)]], ['State on disk', [bytes(size.disk_bytes)]],
        ['Fullest task', [`${size.used_percent}% of ${bytes(size.limit_bytes)} (${size.limit})`]],
    ] : [];
}

function factsOf(processor) {
    const link = (name) => el('a', { href: topicAddress(name) }, el('bdi', {}, name));
    const links = (names) => names.length ? names.flatMap((name, i) => [i ? ', ' : '', link(name)]) : ['–'];
    const dead = processor.dead ? [`${count(processor.dead)} in `, link(deadTopic(processor))] : ['0'];
    return [
        ['Reads', links(processor.inputs)], ['Writes', links(processor.outputs)],
        ['Records', [count(processor.records)]],
        ['Written', [count(processor.emitted)]], ['Lag', [count(processor.lag)]], ['Late', [count(processor.late)]],
        ['Partly late', [count(processor.partly_late)]],
        ['Dropped', [count(processor.dropped)]], ['Dead letters', dead], ...stateFactsOf(processor),
        ['Last commit', [moment(processor.last_commit_ms)]],
        ['File', [processor.file]],
        ...Object.entries(processor.metrics || {}).map(([name, value]) => [name, [count(value)]]),
        ...Object.entries(processor.config || {}).map(([name, value]) => [name, [String(value)]]),
    ];
}

export function showProcessor(page, { name, signal }) {
    const state = el('p.total', { role: 'status' }, 'Loading');
    const error = el('p.failure', { hidden: true, dir: 'auto' });
    const facts = el('dl.facts');
    const plot = new Plot({ label: 'Records read per second', signal });
    const warnings = el('ul.warnings');
    const content = el('div', { hidden: true }, error, warnings, facts, el('h2', {}, 'Records read per second'),
        plot.element);
    page.append(el('nav.path', { 'aria-label': 'Path' }, el('a', { href: '#/processors' }, 'Processors')),
        el('div.title', {}, el('h1', {}, el('bdi', {}, name)), state), content);
    const missing = notice('This processor is not loaded', 'It may have been unloaded.',
        el('a.button', { href: '#/processors' }, 'Show all processors'));
    page.append(missing);
    missing.hidden = true;
    let shown = '';
    poll({ load: () => get('api/processors', {}, signal), signal,
        fail: (error) => showFailure(page, 'This processor cannot be shown', error), show: ({ processors }) => {
            const processor = processors.find((one) => one.name === name);
            content.hidden = !processor;
            missing.hidden = Boolean(processor);
            setText(state, processor ? processor.state.toLowerCase() : '');
            if (!processor) {
                return;
            }
            error.hidden = !processor.error;
            setText(error, processor.error || '');
            const text = JSON.stringify({ ...processor, rates: null });
            if (text !== shown) {
                shown = text;
                warnings.replaceChildren(...warningsOf(processor).map((warning) =>
                    el('li', {}, `Since ${moment(warning.since_ms)}: `, el('bdi', {}, warning.text))));
                facts.replaceChildren(...factsOf(processor).flatMap(([title, value]) =>
                    [el('dt', {}, title), el('dd', {}, value)]));
            }
            plot.setOne('Records/s', processor.rates || []);
        } });
}
