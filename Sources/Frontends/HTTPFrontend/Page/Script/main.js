// Chooses the view by the page's address, and starts the page.
//
// "#key=ann&rule=api" is a key, "#list=api" is a list of keys, and anything else is the cluster. Browsers do not send
// that part of an address, so a link leaves no key in a proxy's log.

// Browsers remember addresses, and people pass them on. So a typed text that may be a credential stays in this list,
// and the address has its place there, as in "#typed=0".
const typedTexts = [];
const mayHaveCredentials = rule => rule.key?.secret ?? Boolean(rule.key?.header);
const inAddress = (name, text) => typedTexts.includes(text) ? {typed: typedTexts.indexOf(text)} : {[name]: text};
const fromAddress = (query, name) => query.get(name) ?? typedTexts[query.get('typed')];

function keepFromAddress(text) {
  if (text && (rules?.some(mayHaveCredentials) ?? true) && !typedTexts.includes(text)) typedTexts.push(text);
}

const placeOfKey = (key, rule) =>
  '#' + new URLSearchParams({...inAddress('key', key), ...rule !== undefined && {rule}});

function route() {
  const query = new URLSearchParams(location.hash.slice(1));
  const key = query.has('list') && !query.has('key') ? undefined : fromAddress(query, 'key');
  $('editor').close();
  $('rule-editor').close();
  put('outcome', '');
  follow(key, key === undefined ? undefined : query.get('rule') || undefined);
  openList(key === undefined && query.has('list') ? query : undefined);
  show();
}

function show() {
  if (outage) {
    showHealth({state: 'unknown', title: 'No live data', summary: sentence(outage) + '. The cluster may be fine: '
      + 'every other node has this page too. Trying again …'});
  } else if (cluster) showHealth(cluster.condition);
  const title = !followed ? $('title').textContent : typedTexts.includes(followed.key) ? 'Key' : shownKey(followed.key);
  document.title = `${title} · Millrace`;
  if (!cluster) return;
  const isCluster = !followed && !found;
  $('views').hidden = false;
  document.body.classList.toggle('beside-cluster', !isCluster);
  $('all').hidden = !isCluster;
  $('followed').hidden = !followed;
  $('list-view').hidden = !found;
  $('to-cluster').ariaCurrent = isCluster ? 'page' : null;
  $('to-list').ariaCurrent = found ? 'page' : null;
  const parts = followed ? [showKeyView] : found ? [showKeyList]
    : [showFigures, showChart, showNodes, showRules, showTrialChoices, showRuleChanges, showKeys, showTimeline];
  for (const part of parts) part();
}

addEventListener('hashchange', () => {
  $('follow-key').value = '';
  route();
  scrollTo(0, 0);
});
route();
listen();
