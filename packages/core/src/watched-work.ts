// What a clock and a transport share, so that a host can tell its peers about a function that blocks its thread.

/** Sends notices to a host's peers from another thread. */
export interface Beacon {
  /**
   * JavaScript source of a function `(data) => (notice: string) => void`.
   *
   * It runs in another thread, so it can use only `data` and globals. It must handle its own errors.
   */
  readonly source: string
  /** Addresses and credentials, in a form that `structuredClone` accepts. */
  readonly data: unknown
}

/** Stores the notices of a host for its own next start. */
export interface StoredNotices {
  /** Replaces the stored notice. */
  readonly beacon: Beacon
  /** Returns the stored notice, which may be incomplete, or `undefined`. It must not throw. */
  read(): string | undefined
}

/** The content of a notice, which a {@link Beacon} sends as JSON. */
export interface WorkNotice {
  /** The label that the function was started with. */
  readonly label: string
  /** Approximate running time of the function, in milliseconds. */
  readonly ms: number
  /** `running` is repeated several times a second, from 200 ms on. The final state is repeated too. */
  readonly state: 'running' | 'returned' | 'stopped'
}

/** Synchronous functions that run under a time limit. */
export interface WatchedWork {
  /** Limit of each function, or `Infinity`. */
  readonly limitMs: number
  /** Sends the notices of a slow function. */
  readonly beacon?: Beacon | undefined
  /** Calls `begin` before each function, with a label of at most 2,048 bytes. It must not throw. */
  run(begin: (label: string, lowerLimitMs?: number) => void): void
  /** Called when `run` has returned or was stopped, before any other code. It must not throw. */
  end(hasFinished: boolean): void
}
