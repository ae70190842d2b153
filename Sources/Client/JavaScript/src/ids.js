// The ids that the client draws for its calls.

/**
 * How a call names itself. Only a meter uses an `automaticId`, unless the `idempotencyKey` has the same text.
 * @typedef {{ idempotencyKey: string | undefined, automaticId: string | undefined }} Identity
 */

/** The third group of a UUID that the application may come to read. Version 8 is for such private formats. */
const MARK = "-8a11-";

const DIGITS = new TextEncoder().encode("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_");
/** An id has 120 random bits. A kept decision holds its whole supply in memory, so that is small. */
const [ID_LENGTH, MOST_SUPPLY_IDS] = [20, 64];
const bytes = new Uint8Array(ID_LENGTH * MOST_SUPPLY_IDS);
const decoder = new TextDecoder();
const clocks = new Float64Array(2);
const clockBytes = new Uint8Array(clocks.buffer);
let [supply, used] = ["", 0];

/**
 * Copies of one snapshot of a process may share the state of their random generator, but hardly their time.
 * @type {(count: number) => Uint8Array}
 */
function randomBytes(count) {
  const drawn = crypto.getRandomValues(bytes.subarray(0, count));
  [clocks[0], clocks[1]] = [performance.now(), Date.now()];
  for (let i = 0; i < count; i++) drawn[i] = Number(drawn[i]) ^ Number(clockBytes[i % clockBytes.length]);
  return drawn;
}

function dropSupply() {
  [supply, used] = ["", 0];
}

/**
 * Each default acquire pays for this, so the calls of a burst share a supply that doubles. It is dropped before the
 * process can become idle, since each copy of a snapshot would use the same rest.
 */
function draw() {
  if (used === supply.length) {
    if (supply === "") Promise.resolve().then(dropSupply);
    const drawn = randomBytes(Math.min(2 * supply.length || ID_LENGTH, bytes.length));
    for (let i = 0; i < drawn.length; i++) drawn[i] = Number(DIGITS[Number(drawn[i]) & 63]);
    [supply, used] = [decoder.decode(drawn), 0];
  }
  used += ID_LENGTH;
  return supply.slice(used - ID_LENGTH, used);
}

const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

/** A random UUID. `crypto.randomUUID` draws 128 at a time, and a snapshot would have the rest. */
export function uuid() {
  let hex = "";
  for (const byte of randomBytes(15)) hex += HEX[byte];
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-4${hex.slice(12, 15)}-a${hex.slice(15, 18)}-${hex.slice(18)}`;
}

/**
 * The application's own key, or else a new automatic id. If the client `insists`, any rule uses that id.
 * @type {(own: string | null | undefined, insists: boolean) => Identity}
 */
export function identify(own, insists) {
  if (own !== undefined && own !== null) return { idempotencyKey: own, automaticId: undefined };
  if (!insists) return { idempotencyKey: undefined, automaticId: draw() };
  const id = uuid();
  return insisted(id.slice(0, 13) + MARK + id.slice(19));
}

/** @type {(id: string) => Identity} */
export const insisted = (id) => ({ idempotencyKey: id, automaticId: id });

/**
 * Whether a client has drawn this key, and the application has taken it from an error.
 * @type {(key: unknown) => boolean}
 */
export const isPassedBack = (key) => typeof key === "string" && key.length === 36 && key.startsWith(MARK, 13);
