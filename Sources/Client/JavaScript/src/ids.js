// The ids that the client draws for its calls.

/**
 * How a call names itself. Only a meter uses an `automaticId`, unless the `idempotencyKey` has the same text.
 * @typedef {{ idempotencyKey: string | undefined, automaticId: string | undefined }} Identity
 */

/** The third group of a UUID that the application may come to read. Version 8 is for such private formats. */
const MARK = "-8a11-";

const DIGITS = new TextEncoder().encode("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_");
/** An id has 120 random bits. A kept decision holds its whole supply in memory, so that is small. */
const [ID_LENGTH, SUPPLY_IDS] = [20, 64];
const bytes = new Uint8Array(ID_LENGTH * SUPPLY_IDS);
const decoder = new TextDecoder();
let [supply, used] = ["", 0];

/** Each default acquire pays for this. Node builds a UUID from some twenty strings, which burden the collector. */
function draw() {
  if (used === supply.length) {
    crypto.getRandomValues(bytes);
    for (let i = 0; i < bytes.length; i++) bytes[i] = Number(DIGITS[Number(bytes[i]) & 63]);
    [supply, used] = [decoder.decode(bytes), 0];
  }
  used += ID_LENGTH;
  return supply.slice(used - ID_LENGTH, used);
}

/**
 * The application's own key, or else a new automatic id. If the client `insists`, any rule uses that id.
 * @type {(own: string | null | undefined, insists: boolean) => Identity}
 */
export function identify(own, insists) {
  if (own !== undefined && own !== null) return { idempotencyKey: own, automaticId: undefined };
  if (!insists) return { idempotencyKey: undefined, automaticId: draw() };
  const id = crypto.randomUUID();
  return insisted(id.slice(0, 13) + MARK + id.slice(19));
}

/** @type {(id: string) => Identity} */
export const insisted = (id) => ({ idempotencyKey: id, automaticId: id });

/**
 * Whether a client has drawn this key, and the application has taken it from an error.
 * @type {(key: unknown) => boolean}
 */
export const isPassedBack = (key) => typeof key === "string" && key.length === 36 && key.startsWith(MARK, 13);
