// Builds DOM nodes from the data. Strings always become text nodes, never markup.

// historyMillis is the time span of a graph.
export const historyMillis = 120_000;

export function el(tag, className, ...children) {
  const node = document.createElement(tag);
  if (className) node.className = className;
  node.append(...children.flat().filter(child => child != null));
  return node;
}

function svg(tag, attributes, ...children) {
  const node = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
}

function table(headings, rows) {
  return el('table', '',
    el('tr', '', headings.map(text => el('th', '', text))),
    rows.map(cells => el('tr', '', cells.map(cell => el('td', '', cell ?? '–')))));
}

const colors = {
  Active: 'good', Up: 'good', Healthy: 'good', ok: 'good',
  Down: 'bad', failed: 'bad',
  Draining: 'warn', Unknown: 'warn', unknown: 'warn',
};

export function badge(text, color = colors[text] ?? 'muted') {
  return el('span', `badge ${color}`, text);
}

function scaled(value) {
  if (value == null) return '–';
  const power = Math.min(4, Math.floor(Math.log10(Math.max(value, 1)) / 3));
  return power === 0 ? value.toFixed(0) : (value / 1000 ** power).toFixed(1) + ' kMGT'[power];
}

export function directors(list) {
  if (list.length === 0) return el('p', 'muted', 'None visible.');
  return table(['Node', 'Role', 'Pool', 'Address', 'Version', ''], list.map(d =>
    [d.name, badge(d.role), d.pool, d.address, d.version, d.problem ?? (d.held ? 'held on standby' : '')]));
}

export function takeovers(list) {
  if (list.length === 0) return el('p', 'muted', 'None.');
  const format = {month: 'short', day: 'numeric', hour: '2-digit', minute: '2-digit', second: '2-digit', hour12: false};
  return table(['Time', 'Director', 'Change'], list.map(t => [new Date(t.time).toLocaleString([], format), t.director, t.reason]));
}

export function servers(list) {
  if (list.length === 0) return el('div');
  return table(['Real server', 'State', 'Pod', 'Node', 'Method', 'Weight', 'Active', 'Conn/s', 'Bytes/s', ''], list.map(s => [
    s.address.replace(/:0$/, ''), badge(s.state), s.pod, s.node, s.method, s.weight, s.traffic?.active,
    scaled(s.traffic?.rate?.connections), scaled(s.traffic?.rate?.bytes), s.kind === 'SorryServer' ? 'sorry server' : s.reason ?? '',
  ]));
}

// clients shows a result of kubectl lvs top --by client, or a message.
export function clients({clients: list, total, gaps, message}) {
  if (message) return el('div', 'clients', el('p', 'muted', message));
  const row = (name, load) => [name, `${(100 * load.packets / (total.packets || 1)).toFixed(0)}%`, ...[load.packets, load.bytes, load.attempts].map(scaled)];
  return el('div', 'clients',
    list.length === 0 ? el('p', '', 'No packets arrived.')
      : table(['Client', 'Share', 'Packets/s', 'Bytes/s', 'Attempts/s'], [...list.map(client => row(client.address, client)), row('All clients', total)]),
    (gaps ?? []).map(gap => el('p', 'warn', gap)),
    el('p', 'muted', 'Estimated from a sample of incoming packets, including denied ones.'));
}

function graph(label, samples, field) {
  const last = samples.at(-1);
  const peak = Math.max(...samples.map(sample => sample[field]));
  const x = sample => (100 - 100 * (last.time - sample.time) / historyMillis).toFixed(2);
  const points = samples.map(sample => `${x(sample)},${(99 - 90 * sample[field] / (peak || 1)).toFixed(1)}`).join(' ');
  return el('figure', '',
    el('figcaption', '', el('strong', '', scaled(last[field])), el('span', 'muted', label), el('span', 'muted', `· 2 min peak ${scaled(peak)}`)),
    svg('svg', {viewBox: '0 0 100 100', preserveAspectRatio: 'none', role: 'img', 'aria-label': label},
      svg('polygon', {points: `${x(samples[0])},100 ${points} 100,100`}), svg('polyline', {points})));
}

export function graphs(samples) {
  if (samples.length === 0) return el('div');
  return el('div', 'graphs',
    graph('connections/s', samples, 'connections'), graph('packets/s in', samples, 'packets'), graph('bytes/s in', samples, 'bytes'));
}

// diagnosis shows a path of kubectl lvs why, or a message.
export function diagnosis({path, target, message, time}) {
  if (!path) return message ? el('div', 'why', el('p', 'muted', message)) : el('div');
  const {problem} = path;
  const advice = problem ?? {remedy: 'If a client still fails, follow a real connection', command: `kubectl lvs why '${target}' --trace`};
  const mark = ({status, untested}) => untested ? badge('untested') : badge(status === 'unknown' ? '?' : status, colors[status]);
  return el('div', 'why',
    table([], path.steps.map(step => [mark(step), step.name, step.observed.map(line => el('div', '', line))])),
    el('p', '', el('strong', '', path.summary)),
    el('p', '', `${advice.remedy}: `, el('code', '', advice.command)),
    el('p', 'muted', `Tested at ${new Date(time).toLocaleTimeString([], {hour12: false})}. `,
      problem && Object.assign(el('a', '', 'Troubleshooting'), {href: problem.link, target: '_blank'})));
}
