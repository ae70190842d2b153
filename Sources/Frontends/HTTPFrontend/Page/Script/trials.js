// The form that tries another limit beside a rule.

const trialName = rule => rules.find(trial => trial.tries === rule.name)?.name ?? rule.name.slice(0, 58) + '-trial';

function showTrialChoices() {
  const names = (rules ?? []).filter(rule => rule.rate && !rule.tries && mayChange('rules', trialName(rule)))
    .map(rule => rule.name);
  offer($('trial-rule'), names.map(name => [name]));
  $('trial-details').hidden = names.length === 0;
}

async function beginTrial(rule, trial, query) {
  const name = trialName(rule);
  if (!trial && ruleNamed(name)) throw new Error(`a rule ${name} exists already`);
  const tokens = wholeNumber($('trial-tokens').value), burst = wholeNumber($('trial-burst').value || String(tokens));
  const rate = {tokens, per: $('trial-per').value.trim()}, {overrides, onLimit, reserveForCritical} = trial || rule;
  const body = {tries: rule.name, rate, burst, overrides, onLimit, reserveForCritical};
  await call('/v1/rules/' + name + query, {method: 'PUT', body});
  return `${name} is tried beside ${rule.name}.`;
}

async function endTrial(rule, trial, query) {
  if (!trial) throw new Error(`no limit is tried beside ${rule.name}`);
  await call('/v1/rules/' + trial.name + query, {method: 'DELETE'});
  return `${trial.name} is deleted.`;
}

// The change that the cluster has refused because it would lose data, until the reader insists or edits the form.
let refusedTrial;

function offerToInsist(change) {
  refusedTrial = change;
  $('force-trial').hidden = !change;
}

// Calls `change` with the form's rule, its trial and the request's query, and shows the result.
async function changeTrial(change, query = '') {
  offerToInsist();
  try {
    const name = $('trial-rule').value;
    await loadRules();
    const rule = rules.find(rule => rule.name === name && !rule.tries);
    if (!rule) throw new Error(`no rule '${name}' is in force`);
    put('trial-result', await change(rule, rules.find(trial => trial.tries === name), query), 'note');
    await loadRules();
  } catch (error) {
    const losesData = needsForce(error);
    put('trial-result', losesData ? `Nothing was changed, because data would be lost. ${shown(error.message)}.`
      : failure(error), 'wrong');
    if (losesData) offerToInsist(change);
  }
}

on('trial', 'submit', () => changeTrial(beginTrial));
on('end-trial', 'click', () => changeTrial(endTrial));
on('force-trial', 'click', () => changeTrial(refusedTrial, '?force=true'));
on('trial', 'input', () => offerToInsist());
