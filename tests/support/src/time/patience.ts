// The one limit of waits on the real clock. How long a wait takes proves nothing, so the limit only ends tests that hang.

export const PATIENCE_MS = 120_000

/** Options for a call that must not time out. */
export const PATIENT: { readonly timeoutMs: number } = { timeoutMs: PATIENCE_MS }
