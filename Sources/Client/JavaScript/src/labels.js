// Shortens the labels of a request, whose values visitors may decide.
/** @import * as API from "millrace-client" */
import { utf8 } from "./encoding.js";
import { InvalidCall } from "./errors.js";

const MAXIMUM_LABEL_BYTES = 512;

/**
 * Omits missing values, and cuts the longest ones until names and values fit into a call.
 * @type {(labels: API.RequestLabels | null | undefined) => API.Labels | undefined}
 */
export function fitted(labels) {
  const pairs = Object.entries(labels ?? {}).filter(([, value]) => value !== null && value !== undefined);
  if (typeof (labels ?? {}) !== "object" || labels instanceof Map || pairs.some(([, v]) => typeof v !== "string")) {
    throw new InvalidCall(`'labels' must be an object whose values are strings, such as { model: "large" }`);
  }
  if (pairs.length === 0) return undefined;
  let room = Math.max(0, MAXIMUM_LABEL_BYTES - utf8(pairs.map(([name]) => name).join("")).length);
  const shortestFirst = pairs
    .map(([name, value]) => ({ name, bytes: utf8(String(value)) }))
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
