// Charts in SVG: curves of the last minutes, and bars of past windows.

// Draws `points` ({at, …}) of the last `ms` into `box`. Each of `series` is {label, tone, value}; a value is
// undefined where it is not known. `caveat` says what is missing in a point.
function drawChart(box, chart) {
  box.redraw = () => drawChart(box, chart);
  const {ms, series, least, caveat = () => ''} = chart;
  const svg = box.firstElementChild, now = Date.now();
  const points = chart.points.filter(point => point.at >= now - ms);
  const highest = Math.max(least, ...series.flatMap(line => points.map(point => line.value(point) ?? 0)));
  const levels = box.clientHeight < 120 ? [0, highest] : roundLevels(highest);
  const left = widthOfLevels(levels);
  const right = box.clientWidth - 2, top = 8, bottom = box.clientHeight - 22;
  const x = at => Math.min(right, right - (right - left) * (now - at) / ms);
  const y = value => bottom - (bottom - top) * value / levels.at(-1);
  svg.replaceChildren();
  // A hidden chart has no width.
  if (right <= left) return;
  const add = penOf(svg);
  for (const run of runs(points, caveat)) {
    const [from, to] = [x(run[0].at), x(run.at(-1).at + 1000)];
    add('path', {class: 'partial', d: `M${from},${top}H${to}V${bottom}H${from}`});
  }
  drawLevels(add, levels, y, left, right);
  const step = 1000 * ([15, 30, 60, 120, 300].find(seconds => (right - left) * seconds * 1000 / ms > 75) ?? 600);
  for (let at = Math.ceil((now - ms) / step) * step; x(at) < right - 24; at += step) {
    add('path', {class: 'grid', d: `M${Math.round(x(at)) + 0.5},${top}V${bottom + 4}`});
    add('text', {x: x(at), y: bottom + 18, 'text-anchor': 'middle'}, clock(at).slice(0, step < 60000 ? 8 : 5));
  }
  // An empty stretch must not look like one without requests.
  const start = points.length > 0 ? x(points[0].at) : right;
  if (start - left > 110) {
    add('text', {class: 'absent', x: (left + start) / 2, y: (top + bottom) / 2 - 6}, 'no earlier data');
  }
  for (const {value, tone} of series) {
    // An amber or red line along the axis would look like trouble.
    const isDrawn = (point, i) => tone === 'allowed' ? value(point) !== undefined
      : points.slice(Math.max(0, i - 1), i + 2).some(value);
    for (const run of runs(points, isDrawn)) {
      const d = 'M' + run.map(point => `${x(point.at).toFixed(1)},${y(value(point)).toFixed(1)}`).join('L') + 'h0';
      add('path', {class: 'area ' + tone, d: `${d}V${bottom}H${x(run[0].at)}`});
      add('path', {class: 'curve ' + tone, d});
    }
  }
  const distance = point => Math.abs(x(point.at) - box.pointer);
  const near = points.filter(point => distance(point) < 12).sort((a, b) => distance(a) - distance(b))[0];
  box.lastElementChild.hidden = !near;
  if (!near) return;
  add('path', {class: 'cursor', d: `M${x(near.at)},${top}V${bottom}`});
  const values = series.map(({label, value}) => `${label}: ${value(near) === undefined ? '?' : count(value(near))}`);
  showTip(box, x(near.at), [clock(near.at), ...values, caveat(near)]);
}

// Draws `bars` into `box`, oldest first. Each is {start, end, value, parts, limit, isOpen, label, tip}. `parts` are the
// top of the value, by their tones. The axis is the time up to `now`, so a window without usage leaves a gap.
function drawBars(box, bars, now) {
  box.redraw = () => drawBars(box, bars, now);
  const svg = box.firstElementChild, last = bars.at(-1), add = penOf(svg);
  svg.replaceChildren();
  if (!last || box.clientWidth === 0) return;
  // Older bars are left out if all would be thinner than four pixels.
  const length = Math.max(...bars.map(bar => bar.end - bar.start));
  const drawn = bars.filter(bar => bar.end > last.end - length * (box.clientWidth - 50) / 4);
  const to = Math.max(last.end, now), from = Math.min(drawn[0].start, to - 4 * length);
  // A limit far above the usage would flatten the bars.
  const most = Math.max(4, ...drawn.map(bar => bar.value));
  const levels = roundLevels(Math.max(most, ...drawn.map(bar => bar.limit <= 5 * most ? bar.limit : 0)));
  const left = widthOfLevels(levels), right = box.clientWidth - 2, top = 8, bottom = box.clientHeight - 22;
  const x = at => left + (right - left) * (at - from) / (to - from);
  const y = value => bottom - (bottom - top) * value / levels.at(-1);
  drawLevels(add, levels, y, left, right);
  let labelled = Infinity;
  for (const bar of drawn.toReversed()) {
    const [start, end] = [x(bar.start), x(bar.end)], gap = 0.15 * (end - start), middle = (start + end) / 2;
    const column = (low, high, tone) => add('rect', {class: `stack ${tone}${bar.isOpen ? ' open' : ''}`,
      x: start + gap, width: Math.max(2, end - start - 2 * gap), y: y(high), height: y(low) - y(high)});
    let low = bar.value - sum(Object.values(bar.parts), size => size);
    column(0, low, 'allowed');
    for (const [tone, size] of Object.entries(bar.parts)) {
      if (size > 0) column(low, low + size, tone);
      low += size;
    }
    if (bar.limit > 0 && y(bar.limit) >= top) add('path', {class: 'quota', d: `M${start},${y(bar.limit)}H${end}`});
    const half = 3.7 * bar.label.length, centre = Math.min(middle, right - half);
    if (centre + half + 10 > labelled || centre - half < 0) continue;
    add('text', {x: centre, y: bottom + 18, 'text-anchor': 'middle'}, bar.label);
    labelled = centre - half;
  }
  const near = drawn.find(bar => x(bar.start) - 1 <= box.pointer && box.pointer <= x(bar.end) + 1);
  box.lastElementChild.hidden = !near;
  if (near) showTip(box, x((near.start + near.end) / 2), near.tip);
}

// A function that adds an element to `svg`.
const penOf = svg => (tag, attributes, text = '') => {
  const element = svg.appendChild(document.createElementNS(svg.namespaceURI, tag));
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.textContent = text;
};

const widthOfLevels = levels => 12 + 7.5 * Math.max(3, ...levels.map(level => compact(level).length));

function drawLevels(add, levels, y, left, right) {
  for (const level of levels) {
    add('path', {class: 'grid', d: `M${left},${Math.round(y(level)) + 0.5}H${right}`});
    add('text', {x: left - 8, y: y(level) + 4, 'text-anchor': 'end'}, compact(level));
  }
}

// Shows lines of text beside the place `x`.
function showTip(box, x, lines) {
  const tip = box.lastElementChild;
  set(tip, lines.filter(Boolean).join('\n'));
  const left = x + (x > box.clientWidth / 2 ? -10 - tip.offsetWidth : 10);
  tip.style.left = Math.max(0, Math.min(left, box.clientWidth - tip.offsetWidth)) + 'px';
}

// Round values for an axis, from 0 to at least `highest`.
function roundLevels(highest) {
  const unit = 10 ** Math.floor(Math.log10(highest / 4));
  const step = unit * [1, 2, 5, 10].find(factor => 4 * factor * unit >= highest);
  return Array.from({length: Math.ceil(highest / step) + 1}, (_, i) => i * step);
}

// The stretches of consecutive points that pass a test. A pause between two points also ends one.
function runs(points, test) {
  const found = [];
  points.forEach((point, i) => {
    if (!test(point, i)) return;
    const last = found.at(-1)?.at(-1);
    if (last && last === points[i - 1] && point.at - last.at < 3500) found.at(-1).push(point); else found.push([point]);
  });
  return found;
}

for (const box of document.querySelectorAll('.chart')) {
  const point = x => {
    box.pointer = x;
    box.redraw?.();
  };
  for (const type of ['pointermove', 'pointerdown']) {
    box.addEventListener(type, event => point(event.clientX - box.getBoundingClientRect().left));
  }
  box.addEventListener('pointerleave', () => point(undefined));
  new ResizeObserver(() => point(undefined)).observe(box);
}
