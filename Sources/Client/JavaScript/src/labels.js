// The limits of labels. Those of a request are shortened, since visitors may decide them. Those of a commit are checked.
/** @import * as API from "millrace-client" */
import { checkText, utf8 } from "./encoding.js";
import { InvalidCall } from "./errors.js";

const MAXIMUM_LABELS = 8;
const MAXIMUM_LABEL_BYTES = 512;

/**
 * The names and values, without the missing values.
 * @type {(labels: API.RequestLabels | null | undefined) => [string, string][]}
 */
function pairsOf(labels) {
  const pairs = Object.entries(labels ?? {}).filter(([, value]) => value !== null && value !== undefined);
  if (typeof (labels ?? {}) !== "object" || labels instanceof Map || pairs.some(([, v]) => typeof v !== "string")) {
    throw new InvalidCall(`'labels' must be an object whose values are strings, such as { model: "large" }`);
  }
  return /** @type {[string, string][]} */ (pairs);
}

/**
 * A copy of a commit's labels, unless it has none. It throws if a node would refuse them beside the reservation's.
 * @type {(labels: API.Labels | undefined, reserved: API.Labels | undefined) => API.Labels | undefined}
 */
export function checkCommitLabels(labels, reserved) {
  const pairs = pairsOf(labels);
  if (pairs.length === 0) return undefined;
  for (const [name, value] of pairs) {
    checkText("a label's name", name);
    if (value !== "") checkText(name, value);
  }
  const all = new Map([...pairsOf(reserved), ...pairs]);
  const bytes = utf8([...all].flat().join("")).length;
  if (all.size <= MAXIMUM_LABELS && bytes <= MAXIMUM_LABEL_BYTES) return Object.fromEntries(pairs);
  throw new InvalidCall(
    `with the reservation's own, there are ${all.size} labels with ${bytes} bytes, and a job can have ` +
      `${MAXIMUM_LABELS} with ${MAXIMUM_LABEL_BYTES} bytes; it is still open: commit with fewer or shorter labels`,
  );
}

/**
 * Omits missing values, and cuts the longest ones until names and values fit into a call.
 * @type {(labels: API.RequestLabels | null | undefined) => API.Labels | undefined}
 */
export function fitted(labels) {
  const pairs = pairsOf(labels);
  if (pairs.length === 0) return undefined;
  let room = Math.max(0, MAXIMUM_LABEL_BYTES - utf8(pairs.map(([name]) => name).join("")).length);
  const shortestFirst = pairs
    .map(([name, value]) => ({ name, bytes: utf8(value) }))
    .sort((a, b) => a.bytes.length - b.bytes.length || (a.name < b.name ? -1 : 1));
  return Object.fromEntries(
    shortestFirst.map(({ name, bytes }, done) => {
      const share = bytes.subarray(0, Math.floor(room / (pairs.length - done)));
      // As a stream, the decoder holds back a character that was cut.
      const value = new TextDecoder("utf-8", { ignoreBOM: true }).decode(share, { stream: true });
      room -= utf8(value).length;
      return [name, value];
    }),
  );
}
