export { addressKey } from "./address.js";
export { Client } from "./client.js";
export {
  InvalidCall,
  MillraceError,
  NoticesMissed,
  Overloaded,
  Refused,
  SlotLost,
  Unavailable,
  UsageMissing,
} from "./errors.js";
export { rateLimit, rateLimitFetch } from "./middleware.js";
