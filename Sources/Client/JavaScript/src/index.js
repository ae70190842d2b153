export { addressKey } from "./address.js";
export { Client } from "./client.js";
export {
  ClusterFull,
  ClusterOverloaded,
  InvalidCall,
  MillraceError,
  NoticesMissed,
  Overloaded,
  Refused,
  SlotLost,
  Unavailable,
  UsageMissing,
} from "./errors.js";
export { rateLimitFetch } from "./fetch-middleware.js";
export { rateLimit } from "./middleware.js";
export { EXEMPT } from "./permits.js";
