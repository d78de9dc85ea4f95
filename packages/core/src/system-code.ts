// The code of an error of the operating system, the same on every version of Node.

/** `EDQUOT` on Linux, and on macOS and BSD. Node 20 reports it as an unknown error. */
const QUOTA_ERRNOS: readonly unknown[] = [-122, -69]

/** The system's code of an error, such as `ENOSPC` or `EDQUOT`; empty where it has none. */
export function systemCode(error: unknown): string {
  const { code, errno } = (error ?? {}) as { code?: unknown; errno?: unknown }
  if (QUOTA_ERRNOS.includes(errno)) return 'EDQUOT'
  return typeof code === 'string' ? code : ''
}
