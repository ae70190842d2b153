// Numbers, times and names as people read and write them.

// Keys are untrusted. Characters that are invisible or reorder a line are shown as code points.
const hidden = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Co}\p{Cn}\p{Cs}]/gu;
const shown = text => text.replace(hidden, c => '\\u{' + c.codePointAt(0).toString(16) + '}');
const sentence = text => shown(text.charAt(0).toUpperCase() + text.slice(1));
// A space at either end would be invisible too.
const shownKey = key => shown(key).replace(/^ | $/g, '\\x20') || '(empty)';
const exact = n => n.toLocaleString('en');
const compact = new Intl.NumberFormat('en', {notation: 'compact', maximumSignificantDigits: 3}).format;
const count = n => n >= 99999.5 ? compact(n) : n >= 9.95 ? exact(Math.round(n)) : String(Number(n.toFixed(1)));
const percent = (a, b) => a > 0 && a < b / 1000 ? '< 0.1 %'
  : (b > 0 ? 100 * a / b : 0).toFixed(a > 0 && (a < b / 10 || a > b * 0.99 && a < b) ? 1 : 0) + ' %';
const delay = ms => ms === 0 ? '< 1 µs' : ms < 1 ? Math.round(ms * 1000) + ' µs'
  : ms < 1000 ? ms.toFixed(ms < 10 ? 1 : 0) + ' ms' : (ms / 1000).toFixed(1) + ' s';
const clock = ms => new Date(ms).toTimeString().slice(0, 8);
const plural = (n, word) => `${exact(n)} ${word}${n === 1 ? '' : 's'}`;
const sum = (items, value) => items.reduce((total, item) => total + value(item), 0);

// "1m" becomes "minute", and "30d" becomes "30 days".
function period(text) {
  const [, number, unit] = /^(\d+)([a-z]+)$/.exec(text) ?? [];
  const name = {d: 'day', h: 'hour', m: 'minute', s: 'second', ms: 'millisecond'}[unit];
  return !name ? text : number === '1' ? name : plural(Number(number), name);
}

// A time in its two largest units, such as "4 d 14 h".
function span(ms) {
  const s = Math.max(1, Math.ceil(ms / 1000));
  const parts = [[s / 86400, 'd'], [s / 3600 % 24, 'h'], [s / 60 % 60, 'min'], [s % 60, 's']];
  const first = parts.findIndex(([n]) => n >= 1);
  return parts.slice(first, first + 2).filter(([n]) => n >= 1)
    .map(([n, unit]) => `${Math.floor(n)}\u00a0${unit}`).join(' ');
}

// "1h" becomes "1 hour".
const lasting = duration => period(duration).replace(/^(?=[a-z])/, '1 ');

// The length of a period such as "month" or "15m" in milliseconds. Months and years have their mean length.
function lengthOf(per) {
  const [, number = 1, unit] = /^(\d+)?([a-z]+)$/.exec(per);
  const seconds = {s: 1, m: 60, minute: 60, h: 3600, hour: 3600, d: 86400, day: 86400, week: 604800, month: 2629746,
    year: 31556952}[unit];
  return number * (seconds ? 1000 * seconds : 1);
}

// Reads "1000", "1,000" or "1 000". It refuses "1.000", which is a thousand in some countries and one in others.
function wholeNumber(text, least = 0) {
  const digits = text.trim(), number = Number(digits.replace(/\D/g, ''));
  if (!/^(\d+|\d{1,3}([,'’_\s]\d{3})+)$/.test(digits)) {
    throw new Error(`write a whole number such as 1000 or 1,000, and not “${digits}”`);
  }
  if (number < least) throw new Error(`the number must be at least ${least}`);
  if (!Number.isSafeInteger(number)) throw new Error('this number is too large for the page: use “millrace key”');
  return number;
}
