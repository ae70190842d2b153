// Who has changed a key, and how.

const fewChanges = 8, mostChanges = 200;

const planName = plan => plan ? 'the plan ' + plan : 'no stored plan';
const newWindowOf = ({thenNewWindow}) => thenNewWindow ? ' in a new window'
  : thenNewWindow === false ? ' in the same window' : '';
const endInWords = (until, zone) => until === 'windowEnd' ? 'with the window'
  : until.includes('T') ? 'on ' + dayAndClock(until, zone) : 'after ' + lasting(until);

function describeChange({action, tokens, plan, per, until, ...change}, zone) {
  const before = Object.entries(change.forgotten ?? {}).map(([per, used]) => `${exact(used)} per ${period(per)}`);
  const was = before.length > 0 ? `. It was ${before.join(' and ')}` : '';
  switch (action) {
    case 'plan': return 'Stored the plan ' + plan;
    case 'removePlan': return 'Removed the stored plan';
    case 'until': return `Made the plan end ${endInWords(until, zone)}, then ${planName(plan)}${newWindowOf(change)}`;
    case 'removeUntil': return 'Cancelled the end of the plan';
    case 'newWindow': return 'Began a new window';
    case 'startDay': return change.startDay ? 'Set the billing day to ' + change.startDay : 'Removed its billing day';
    case 'startMonth': return change.startMonth ? 'Made its years begin in ' + monthName(change.startMonth)
      : 'Removed its start month';
    case 'timeZone': return change.timeZone ? 'Set the time zone to ' + change.timeZone : 'Removed its time zone';
    case 'quota': return change.quota ? 'Gave it its own ' + inWords(limitsUnder({}, null, change.quota))
      : 'Removed its own quota';
    case 'cap': return change.cap === undefined ? 'Removed its cap' : 'Capped its overage at ' + exact(change.cap);
    case 'used': return `Set the usage to ${exact(tokens)}${per ? ' per ' + period(per) : ''}${was}`;
    case 'grant': return 'Granted ' + plural(tokens, 'token');
    case 'credit': return (tokens < 0 ? 'Took back ' : 'Added ') + plural(Math.abs(tokens), 'credit');
    case 'setCredits': return 'Set the credits to ' + exact(tokens);
    case 'refund': return 'Refunded ' + plural(tokens, 'token');
    case 'block': return 'Blocked it for ' + lasting(change.blockFor);
    case 'unblock': return 'Unblocked it';
    case 'reset': return 'Reset the usage' + was;
    default: return sentence(action);
  }
}

function showChanges() {
  const {changes: answer, showsAllChanges} = followed, changes = answer?.changes ?? [], zone = followedZone();
  $('changes-card').hidden = !answer;
  const rows = changes.slice(0, showsAllChanges ? mostChanges : fewChanges);
  list($('changes'), rows, change => zone + JSON.stringify(change), change => make('li', '',
    make('span', '', shown(describeChange(change, zone))
      + (change.others > 0 ? `, with ${plural(change.others, 'other change')} in one request` : '')),
    make('span', 'note', `${shown(change.by) || 'Somebody without an access token'} · `
      + dayAndClock(change.atMs, zone))));
  $('more-changes').hidden = changes.length <= fewChanges;
  put('more-changes', showsAllChanges ? 'Show fewer' : `Show more (${exact(changes.length)} changes)`);
  put('changes-note', answer?.reason ? `The changes could not be read: ${shown(answer.reason)}.`
    : (changes.length === 0 ? 'No change of this key is remembered. ' : '')
      + (answer?.stale ? 'This node may lack the newest changes. ' : '')
      + 'The cluster remembers the last 4,096 changes of all keys together, and only one of a bulk load.');
}

on('more-changes', 'click', () => followed.showsAllChanges = !followed.showsAllChanges);
