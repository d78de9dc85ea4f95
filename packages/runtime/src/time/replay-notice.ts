// The reason that a timeout gives while a restarted host rebuilds its state. Each layer between a replica and its caller
// has its own timeout and error, and only messages pass through all of them, so the reason is recognized by its text.

const NOTICE =
  /host \S+ was still (?:replaying the log|loading the data) of group "[^"]+" after its start/

export function replayNotice(
  host: string,
  group: string,
  work: 'replaying the log' | 'loading the data',
): string {
  return `host ${host} was still ${work} of group "${group}" after its start`
}

/** The notice within a message, if there is one. */
export function replayNoticeIn(message: string): string | undefined {
  return NOTICE.exec(message)?.[0]
}

/** Appends a notice, unless the message has one. */
export function withReplayNotice(message: string, notice: string | undefined): string {
  return notice === undefined || NOTICE.test(message) ? message : `${message}; ${notice}`
}
