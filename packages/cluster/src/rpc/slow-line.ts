// How long hosts wait for each other's responses. Both times hold on a link of 4 Mbit/s.

/** That link's rate. */
export const SLOW_BYTES_PER_MS = 500

/** For a short response, which may wait behind the largest value. */
export const SHORT_ANSWER_MS = 2_500

/** For a response of up to 6 MB: a large map, all users (4 MiB), or the sessions of a host. */
export const LONG_ANSWER_MS = 12_000
