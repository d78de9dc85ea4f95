// When a certificate or a token is due for replacement.

/** Short-lived credentials are due only in the last quarter of their validity, or they would always be due. */
export function warningStart(createdMs: number, expiresMs: number, noticeMs: number): number {
  return expiresMs - Math.min(noticeMs, (expiresMs - createdMs) / 4)
}
