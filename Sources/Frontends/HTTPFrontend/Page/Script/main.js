// Chooses the view by the page's address, and starts the page.
//
// "#key=ann&rule=api" is a key, "#list=api" is a list of keys, and anything else is the cluster. Browsers do not send
// that part of an address, so a link leaves no key in a proxy's log.

const placeOfKey = (key, rule) => '#' + new URLSearchParams(rule === undefined ? {key} : {key, rule});

function route() {
  const query = new URLSearchParams(location.hash.slice(1)), key = query.get('key') ?? undefined;
  $('editor').close();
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
  document.title = `${followed ? shownKey(followed.key) : $('title').textContent} · Millrace`;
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
    : [showFigures, showChart, showNodes, showRules, showTrialChoices, showKeys, showTimeline];
  for (const part of parts) part();
}

addEventListener('hashchange', () => {
  $('follow-key').value = '';
  route();
  scrollTo(0, 0);
});
route();
listen();
