// Reasons tell apart errors that share a code. An error carries its reason in `details.reason`.

/** Only append: replies encode a reason by its position. */
export const REASONS = [
  // The request was handled, but its response fits no frame. A retry does not help.
  'exceeds-frame',
  // A host has reached its quota; its disk is not full.
  'quota-exceeded',
  // The store has users, and the requesting host is not known to check their permissions.
  'unchecked-host',
  // The host serves blobs, but has none of that name.
  'no-such-blob',
  // An end user has exceeded a limit that applies to each user.
  'user-limit',
  // The address is an end-user port, which does not serve this client or request.
  'end-user-port',
  // An option of the server refuses the request, and the message names that option.
  'server-option',
  // The client has reached a cluster that is neither its own, nor restored from its own.
  'other-cluster',
  // A restore has closed the data until it has finished.
  'restoring',
] as const

export type Reason = (typeof REASONS)[number]

/**
 * The reason of an error that has arrived without one. Hosts of release 0.8.0 omit it from the quota errors of custom stores
 * and restores, and mark these only with a fixed phrase.
 */
export function unstatedReason(error: {
  readonly code: string
  readonly message: string
}): Reason | undefined {
  const isQuota = error.code === 'NO_SPACE' && error.message.includes('quota exceeded: ')
  return isQuota ? 'quota-exceeded' : undefined
}
