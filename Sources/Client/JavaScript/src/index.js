export { Client } from "./client.js";
export { InvalidCall, MillraceError, Refused, SlotLost, Unavailable } from "./errors.js";
export { rateLimit } from "./middleware.js";
