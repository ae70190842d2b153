// The table of rules, with their traffic.

// How many rows a table has before and after "Show more".
const fewRows = 8, mostRules = 200;
// The order of the rows changes only when the reader asks for it.
const ruleTable = {rows: fewRows, ranks: undefined};

function plansOf(rule) {
  return Object.entries(rule.plans ?? {}).map(([name, plan]) => {
    const parts = plan.unlimited ? ['unlimited'] : limitsOf(plan);
    if (plan.quota?.length === 0) parts.push('no quota');
    if (plan.addresses?.length) parts.push('for ' + plural(plan.addresses.length, 'address range'));
    return `${name}: ${parts.join(', ') || 'the same limits'}`;
  });
}

function limitOf(rule) {
  const parts = limitsOf(rule);
  if (rule.blockFor) parts.push(`a refusal blocks for ${lasting(rule.blockFor)}`);
  if (rule.journal) parts.push('with a journal');
  if (rule.concurrency) parts.push(`${exact(rule.concurrency)} at a time`);
  if (rule.methods) parts.push(`only ${rule.methods.join(' and ')} at proxies`);
  const overrides = Object.keys(rule.overrides ?? {}).length;
  if (overrides > 0) parts.push(plural(overrides, 'override'));
  if (rule.shadow && !rule.tries) parts.push('only counts what it would refuse');
  return parts.join(', ') || (rule.plans ? 'no limit without a plan' : 'limit given by the caller');
}

// A rule's own fields need no explanation. A call that has moved it does.
function homeOf(rule) {
  if (!rule.home) return '';
  const isMoved = rule.homeReason && !rule.homeReason.startsWith('its ');
  return ` · counted by the ${rule.home}` + (isMoved ? ` because of ${rule.homeReason}` : '');
}

function refusedByTrial(rule) {
  if (outage || !traffic || isDown()) return 'Would refuse: unknown';
  const keys = traffic.trialKeys.filter(key => key.rule === rule.name);
  return 'Would refuse ' + (keys.map(key => `${shown(key.key)} (${count(key.refusedPerSecond)}/s)`).join(', ')
    || 'nobody now');
}

function rankRules() {
  ruleTable.ranks = new Map(traffic?.rules.map((figures, rank) => [figures.rule, rank]));
}

// The names of rules that had traffic, but are not in the list: limits that callers give.
const unlisted = new Set();

function showRules() {
  if (!rules) return;
  const busy = new Map(traffic?.rules.map(figures => [figures.rule, figures]));
  const known = new Set(rules.map(rule => rule.name));
  for (const name of busy.keys()) if (!/^[a-z0-9._-]+$/.test(name)) unlisted.add(name);
  const all = [...rules, ...[...unlisted].filter(name => !known.has(name)).map(name => ({name}))];
  const isLong = all.length > fewRows;
  if (isLong && !ruleTable.ranks && traffic) rankRules();
  const rank = rule => ruleTable.ranks?.get(rule.name) ?? all.length;
  const filter = isLong ? $('rule-filter').value.trim().toLowerCase() : '';
  const trials = all.filter(rule => rule.tries);
  const matching = all.filter(rule => !rule.tries && rule.name.includes(filter)).sort((a, b) => rank(a) - rank(b))
    .flatMap(rule => [rule, ...trials.filter(trial => trial.tries === rule.name)]);
  list($('rules'), matching.slice(0, ruleTable.rows), rule => rule.name, () => make('tr', '',
    make('td', '', make('span', 'name'), make('span', 'note limit'), make('span', 'note whom'),
      make('details', 'note plans', make('summary'), make('div')), make('button', 'link', 'Change')),
    make('td'), make('td'), make('td'),
  ), (row, rule) => {
    const [name, allowed, refused, errors] = row.children;
    const rate = field => outage || !traffic ? undefined : busy.get(rule.name)?.[field] ?? 0;
    row.className = rule.tries ? 'trial' : '';
    set(name.children[0], (rule.tries ? '↳ ' : '') + rule.name);
    set(name.children[1], (rule.tries ? 'Trial: ' : '') + limitOf(rule) + homeOf(rule));
    set(name.children[2], name.children[2].title = rule.tries ? refusedByTrial(rule) : '');
    const [, , , folded, button] = name.children, plans = plansOf(rule);
    folded.hidden = plans.length === 0;
    set(folded.firstChild, plural(plans.length, 'plan'));
    set(folded.lastChild, plans.join('\n'));
    Object.assign(button, {hidden: !known.has(rule.name) || !mayChange('rules', rule.name),
      ariaLabel: 'Change ' + rule.name, onclick: () => editRule(rule)});
    setRate(allowed, rate('allowedPerSecond'));
    setRate(refused, rate(rule.shadow || rule.tries ? 'shadowedPerSecond' : 'limitedPerSecond'),
      rule.shadow || rule.tries ? 'zero' : 'refused');
    setRate(errors, rate('unavailablePerSecond'), rule.tries ? 'zero' : 'errors');
  });
  put('team', teamPrefixes() ? 'The traffic, rules and keys here are those of your access token: the rules that begin '
    + `with “${teamPrefixes().join('” or “')}”.` : '');
  $('rule-filter').hidden = $('sort-rules').hidden = !isLong;
  $('no-rules').hidden = matching.length > 0;
  put('no-rules', filter ? 'No rule has that in its name.'
    : 'No rules yet. “millrace rules apply FILE” adds some.');
  $('more-rules').hidden = matching.length <= fewRows;
  put('more-rules', ruleTable.rows === fewRows ? `Show more (${exact(matching.length)} rules)`
    : matching.length > mostRules ? `Show fewer (the filter finds the other ${exact(matching.length - mostRules)})`
    : 'Show fewer');
}

on('rule-filter', 'input', showRules);
on('sort-rules', 'click', rankRules);
on('more-rules', 'click', () => ruleTable.rows = ruleTable.rows === fewRows ? mostRules : fewRows);
