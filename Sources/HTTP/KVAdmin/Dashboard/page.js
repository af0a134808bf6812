// What dashboards have in common. It stands in the page's own script, which has besides:
//
// - `page`, {name, others, path, read}: how the server is called in sentences, what else is said
//   when it is silent, where its document is, and what makes a document of the text or throws;
// - `state`, with `answered`, `failure` and `events` as below; `afterAnswer(state, document, time)`
//   gives the next one, and `render()` shows it.

const pollMilliseconds = 2000;
const hiddenPollMilliseconds = 15000;
const answerMilliseconds = 10000;
const loadMilliseconds = 15 * 60 * 1000;
const eventsMax = 200;

// Words and numbers, as `shardkv-cli` writes them.

// Formats are made once: that takes longer than to use them for all shards.
const grouped = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 }).format;

function sized(bytes) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  for (; bytes >= 1024 && unit < 4; unit += 1) bytes /= 1024;
  return `${unit ? bytes.toFixed(1) : bytes} ${units[unit]}`;
}

function lasting(seconds) {
  if (seconds < 60) return `${Math.round(seconds)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${Math.round(seconds % 60)} s`;
  return `${Math.floor(seconds / 3600)} h ${Math.floor(seconds / 60) % 60} min`;
}

const counted = (number, one, many = `${one}s`) =>
  `${grouped(number)} ${number === 1 ? one : many}`;

const clockTime = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' }).format;

const sum = (items, value) => items.reduce((total, item) => total + value(item), 0);

/** `failure` is why there is no newer document: {since, reason}; `events` has the newest first. */
function afterFailure(state, reason, time) {
  if (state.failure) return { ...state, failure: { ...state.failure, reason } };
  const event = { time, tone: 'bad', text: `${page.name} did not answer: ${reason}.` };
  return { ...state, failure: { since: time, reason }, events: [event, ...state.events] };
}

// Elements: `h` describes one, `patch` changes the page where it is not so yet.

const svgTags = ['svg', 'path'];

/** `name` is the tag and its classes, as `div.cell`. */
function h(name, attributes, ...children) {
  const [tag, ...classes] = name.split('.');
  return { tag, attributes: { class: classes.join(' ') || null, ...attributes }, children };
}

function patch(parent, ...wanted) {
  let next = parent.firstChild;
  for (const item of wanted.some(Array.isArray) ? wanted.flat(Infinity) : wanted) {
    if (item === null || item === undefined || item === false || item === '') continue;
    const node = typeof item === 'object' ? element(next, item) : text(next, String(item));
    if (node !== next) {
      if (next) next.replaceWith(node); else parent.append(node);
    }
    next = node.nextSibling;
  }
  while (next) {
    const rest = next.nextSibling;
    next.remove();
    next = rest;
  }
}

function text(old, wanted) {
  if (old?.nodeType !== Node.TEXT_NODE) return document.createTextNode(wanted);
  if (old.data !== wanted) old.data = wanted;
  return old;
}

function element(old, { tag, attributes, children }) {
  const node = old?.localName === tag ? old : svgTags.includes(tag)
    ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  const given = node.given ?? {};
  for (const name in attributes) {
    const value = attributes[name];
    if (value === given[name]) continue;
    if (value === null) node.removeAttribute(name); else node.setAttribute(name, value);
  }
  for (const name in given) if (!(name in attributes)) node.removeAttribute(name);
  node.given = attributes;
  patch(node, ...children);
  return node;
}

const facts = pairs => h('dl.facts.number', {}, pairs.filter(Boolean).map(
  ([name, ...value]) => h('div', {}, h('dt', {}, name), h('dd', {}, value))));

const place = id => document.getElementById(id);

function silence({ failure, answered }) {
  if (!failure) return null;
  return h('section.banner.bad-tone', {},
    h('h1', {}, h('span', { 'aria-hidden': 'true' }, '✕ '),
      `${page.name} has not answered since ${clockTime(failure.since)}: ${failure.reason}.`),
    h('p', {}, answered
      ? `This page shows the state at ${clockTime(answered)}, the time of the last answer.`
      : 'It has not answered since this page was opened.',
    page.others));
}

/** A line of the last minutes: `points` are {time, value}, `look` is a class with a colour. */
function chart(name, look, points, now, peak) {
  let last = -Infinity;
  const steps = points.map(({ time, value }) => {
    const isLater = time - last < 2 * hiddenPollMilliseconds;
    last = time;
    const x = 896 - (now - time) / loadMilliseconds * 896;
    return `${isLater ? 'L' : 'M'}${x.toFixed(1)} ${(58 - value / peak * 54).toFixed(1)}`;
  });
  return h(`div.chart.${look}`, {}, h('div.ends.number', {},
    h('span', {}, name), h('span', {}, `${grouped(points.at(-1)?.value ?? 0)}/s`)),
    h('svg', { viewBox: '0 0 900 60', preserveAspectRatio: 'none', 'aria-hidden': 'true' },
      h('path', { d: `${steps.join('')}h.1` })));
}

const chartEnds = peak => h('p.ends', {}, h('span', {}, '15 min ago'),
  h('span', {}, `max: ${grouped(peak)}/s`), h('span', {}, 'now'));

const row = (tag, ...cells) => h('tr', {}, cells.map(cell => h(tag, {}, cell)));

function event({ time, tone, text }) {
  return h('li', {}, h('time.faint.number', {}, clockTime(time)),
    h(tone ? `span.${tone}` : 'span', {}, { bad: '✕ ', warn: '▲ ' }[tone], text));
}

// The page's own address may have a user and password in it, which fetch() does not take.
const here = location.origin + location.pathname;

/** The text of an answer to `path`; throws why there is none. */
async function ask(path, options) {
  const stop = new AbortController();
  const timer = setTimeout(() => stop.abort(), answerMilliseconds);
  try {
    const answer = await fetch(
      new URL(path, here), { cache: 'no-store', signal: stop.signal, ...options });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`it answered ${answer.status} ${reasonIn(text)}`.trim());
    return text;
  } catch (error) {
    if (error.name === 'AbortError') {
      throw new Error(`timeout after ${lasting(answerMilliseconds / 1000)}`);
    }
    throw error instanceof TypeError ? new Error('no connection') : error;
  } finally {
    clearTimeout(timer);
  }
}

/** The message of an error's document, `{"error":{"message":…}}`, or etcd's `{"error":…}`. */
function reasonIn(text) {
  try {
    const { error } = JSON.parse(text);
    return error.message ?? error;
  } catch {
    return '';
  }
}

let timer = null;
let isAsking = false;

/** Asks for the document, and again and again after that. */
async function poll() {
  if (isAsking) return;
  isAsking = true;
  clearTimeout(timer);
  try {
    const news = page.read(await ask(page.path));
    state = afterAnswer(state, news, Date.now());
  } catch (error) {
    state = afterFailure(state, error.message, Date.now());
  }
  isAsking = false;
  timer = setTimeout(poll, document.hidden ? hiddenPollMilliseconds : pollMilliseconds);
  render();
}

document.addEventListener('visibilitychange', () => { if (!document.hidden) poll(); });
