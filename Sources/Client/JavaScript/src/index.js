export { Client } from "./client.js";
export { InvalidCall, MillraceError, NoticesMissed, Refused, SlotLost, Unavailable, UsageMissing } from "./errors.js";
export { rateLimit } from "./middleware.js";
