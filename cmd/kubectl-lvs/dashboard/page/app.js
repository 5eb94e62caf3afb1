// Polls the plugin, keeps the traffic history, and requests a diagnosis for each failing port and the clients of an open panel.
import * as view from './view.js';

const pollMillis = 2000;
// A diagnosis sends probes, so the page repeats it rarely and runs one at a time.
const diagnosisMillis = 30_000;
const maxCards = 50;
const maxServers = 100;

const byId = id => document.getElementById(id);
let cards = new Map();
let diagnosing = false;
// panel is the open list of clients. There is at most one, because the directors sample packets for it.
let panel = null;

async function get(path) {
  const response = await fetch(path);
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

// replace leaves unchanged nodes alone, so that selected text and the focus survive a refresh.
function replace(parent, nodes) {
  nodes.forEach((node, i) => {
    const old = parent.children[i];
    if (!old) parent.append(node);
    else if (!old.isEqualNode(node)) old.replaceWith(node);
  });
  while (parent.children.length > nodes.length) parent.lastChild.remove();
}

const targetOf = port => `${port.vip.includes(':') ? `[${port.vip}]` : port.vip}:${port.port}/${port.protocol}`;
const serversOf = port => (port.servers ?? []).filter(server => server.kind !== 'Node');
const rangeOf = r => `${r.first}${r.last > r.first ? `-${r.last}` : ''}/${r.protocol}`;
const titleOf = port => port.ranges ? targetOf(port).replace(/[^:]*$/, port.ranges.map(rangeOf).join(', ')) : targetOf(port);
const queryOf = port => new URLSearchParams({namespace: port.namespace, name: port.virtualServer, target: targetOf(port)});
const isFailing = card => Boolean(card.port.problem) || card.why.path?.status === 'failed';

async function diagnose(card) {
  const {port} = card;
  try {
    const report = await get('why?' + queryOf(port));
    card.why = {path: report.paths[0], target: targetOf(port), time: Date.now()};
  } catch (error) {
    card.why = {message: `The diagnosis failed: ${error.message}`, time: Date.now()};
  }
  render();
}

async function sampleClients(opened) {
  if (panel !== opened) return;
  if (!document.hidden && opened.card.node.isConnected) {
    opened.result = await get('clients?' + queryOf(opened.card.port)).catch(error => ({message: `The sample failed: ${error.message}`}));
    render();
  }
  setTimeout(sampleClients, pollMillis, opened);
}

function clientsButton(card) {
  const button = view.el('button', '', 'Clients');
  button.setAttribute('aria-expanded', panel?.card === card);
  button.onclick = () => {
    panel = panel?.card === card ? null : {card, result: {message: 'Sampling packets…'}};
    render();
    if (panel) sampleClients(panel);
  };
  return button;
}

function renderCard(card) {
  const {port} = card;
  const button = view.el('button', '', 'Test path');
  button.onclick = () => {
    card.why = {message: 'Testing…', time: Date.now()};
    renderCard(card);
    diagnose(card);
  };
  const servers = serversOf(port).sort((a, b) => (a.state === 'Up') - (b.state === 'Up'));
  const details = [
    port.proxied ? 'kube-proxy' : port.scheduler, port.director && `on ${port.director}`, !port.live && 'no live data',
    servers.length > maxServers && `${maxServers} of ${servers.length} servers shown`,
  ];
  card.node ??= view.el('section');
  card.node.className = isFailing(card) ? 'failing' : '';
  replace(card.node, [
    view.el('div', 'title',
      view.el('h2', '', titleOf(port)),
      isFailing(card) ? view.badge(port.problem ?? card.why.path.problem.cause, 'bad') : view.badge('Healthy'),
      view.el('span', '', `${port.namespace}/${port.virtualServer}`),
      view.el('span', 'muted', details.filter(Boolean).join(' · ')), view.el('span', 'actions', clientsButton(card), button)),
    view.graphs(port.traffic ? card.samples : []), panel?.card === card ? view.clients(panel.result) : view.el('div'),
    view.servers(servers.slice(0, maxServers)), view.diagnosis(card.why),
  ]);
  return card.node;
}

function matches({port}, text) {
  const names = serversOf(port).flatMap(server => [server.address, server.pod, server.node]);
  return [titleOf(port), `${port.namespace}/${port.virtualServer}`, ...names].some(name => name?.toLowerCase().includes(text));
}

function render() {
  const all = [...cards.values()];
  const failing = all.filter(isFailing).length;
  byId('summary').replaceChildren(failing ? view.badge(`${failing} of ${all.length} ports failing`, 'bad') : `${all.length} of ${all.length} ports healthy`);
  const text = byId('filter').value.trim().toLowerCase();
  const matching = all.filter(card => matches(card, text)).sort((a, b) => isFailing(b) - isFailing(a));
  const shown = matching.slice(0, maxCards);
  replace(byId('ports'), shown.map(renderCard));
  byId('more').textContent = matching.length === 0 ? 'No VirtualServer matches.'
    : matching.length > maxCards ? `${matching.length - maxCards} more ports. Use the filter to find them.` : '';

  const [due] = shown.filter(isFailing).sort((a, b) => a.why.time - b.why.time);
  if (due && !diagnosing && Date.now() - due.why.time > diagnosisMillis) {
    diagnosing = true;
    diagnose(due).finally(() => { diagnosing = false; });
  }
}

function update(overview) {
  const time = Date.parse(overview.time);
  cards = new Map(overview.ports.map(port => {
    const key = `${port.namespace}/${port.virtualServer} ${targetOf(port)}`;
    const card = cards.get(key) ?? {samples: []};
    if (!card.port || card.port.problem !== port.problem) card.why = {time: 0};
    card.port = port;
    card.samples = card.samples.filter(sample => time - sample.time <= view.historyMillis);
    // In a large cluster, several polls return the same reading.
    if (port.traffic?.rate && card.samples.at(-1)?.time !== time) card.samples.push({time, ...port.traffic.rate});
    return [key, card];
  }));
  replace(byId('directors'), [view.directors(overview.directors)]);
  replace(byId('takeovers'), [view.takeovers(overview.takeovers)]);
  render();
}

async function poll() {
  const started = Date.now();
  let notices;
  try {
    const overview = await get('overview');
    update(overview);
    notices = overview.gaps ?? [];
    document.body.className = '';
  } catch (error) {
    notices = [`The data below is outdated: ${error.message}`];
    document.body.className = 'stale';
  }
  replace(byId('notices'), notices.map(text => view.el('p', '', text)));
  // A slow cluster is read at most half of the time.
  setTimeout(poll, Math.max(pollMillis, Date.now() - started));
}

byId('filter').oninput = render;
poll();
