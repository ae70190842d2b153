// Dates and times in a key's time zone, such as "Europe/Berlin" or "UTC+05:30".

const zoneFormats = new Map();

// Writes a time with the fields in `options`. A zone that the browser does not know counts as UTC.
function inZone(time, zone, options) {
  const name = zone + JSON.stringify(options);
  if (!zoneFormats.has(name)) {
    const format = timeZone => new Intl.DateTimeFormat('en', {...options, timeZone, hourCycle: 'h23'});
    try {
      zoneFormats.set(name, format(zone.replace(/^UTC(?=[+-])/, '')));
    } catch {
      zoneFormats.set(name, format('UTC'));
    }
  }
  return zoneFormats.get(name).format(new Date(time));
}

const dayAndClock = (time, zone, more) => inZone(time, zone, {year: 'numeric', month: 'short', day: 'numeric',
  hour: '2-digit', minute: '2-digit', timeZoneName: 'short', ...more});
const dayOfMonth = (time, zone) => Number(inZone(time, zone, {day: 'numeric'}));
const monthOfYear = (time, zone) => Number(inZone(time, zone, {month: 'numeric'}));
// Months count from 1.
const monthName = month => inZone(Date.UTC(2000, month - 1), 'UTC', {month: 'long'});
// The day on which a year begins, such as "April 15". A day beyond the end of the month stands for its last day.
const yearStart = (month, day) => `${monthName(month)} ${Math.min(day, dayOfMonth(Date.UTC(2000, month, 0), 'UTC'))}`;

// The reader's own zone, such as "GMT+1".
const localZone = () => new Intl.DateTimeFormat('en', {timeZoneName: 'short'}).formatToParts()
  .find(part => part.type === 'timeZoneName').value;

// When a day such as "2027-02-01" begins in a zone, in the form of RFC 3339.
function startOfDay(day, zone) {
  const offsetAt = time => {
    const [, sign, hours = 0, minutes = 0] = /([+-])(\d+):(\d+)$/.exec(inZone(time, zone, {timeZoneName: 'longOffset'}))
      ?? [];
    return (sign === '-' ? -60000 : 60000) * (60 * hours + Number(minutes));
  };
  // The clocks may change near that midnight, so try the offsets of the day before and the day after.
  const midnight = Date.parse(day), guesses = [-1, 1].map(days => midnight - offsetAt(midnight + days * 86400000));
  const start = Math.min(...guesses.filter(time => time + offsetAt(time) >= midnight));
  return new Date(start).toISOString().replace('.000', '');
}
