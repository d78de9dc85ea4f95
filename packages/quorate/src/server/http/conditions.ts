// Conditional requests (RFC 9110, section 13). The version of a key or blob is its ETag.
import type { IncomingMessage } from 'node:http'
import { QuorateError } from '@quorate/core'
import { HEADERS, sendJson } from './answer.ts'
import type { Call } from './call.ts'

const ENTITY_TAG = /(W\/)?"([^"\s]*)"/g

/** The versions that a header lists; `*`: any existing one. */
type Versions = readonly number[] | '*'

/** The entity tags of a request. */
export interface Preconditions {
  readonly match: Versions | undefined
  readonly noneMatch: Versions | undefined
}

/** What preconditions are compared with. Version 0 means that it does not exist. */
interface Resource {
  readonly version: number
  readonly modifiedMs?: number
}

/** The ETag of a version. */
export function etagOf(version: number): string {
  return `"${version}"`
}

/**
 * Parses `If-Match`, which weak tags never satisfy, and `If-None-Match`.
 *
 * @throws QuorateError `INVALID_ARGUMENT`
 */
export function preconditionsOf({ headers }: IncomingMessage): Preconditions {
  return {
    match: versionsOf('If-Match', headers['if-match']),
    noneMatch: versionsOf('If-None-Match', headers['if-none-match']),
  }
}

function versionsOf(name: string, header: string | undefined): Versions | undefined {
  if (header === undefined || header === '*') return header
  const tags = [...header.matchAll(ENTITY_TAG)]
  if (tags.length === 0 || /[^\s,]/.test(header.replaceAll(ENTITY_TAG, ''))) {
    const message = `${name} must be * or a list of quoted versions, as in ${name}: "VERSION"`
    throw new QuorateError('INVALID_ARGUMENT', message)
  }
  return tags
    .filter(([, weak, tag = '']) => /^(0|[1-9]\d*)$/.test(tag) && !(weak && name === 'If-Match'))
    .map(([, , tag]) => Number(tag))
    .filter((version) => Number.isSafeInteger(version))
}

/** Evaluates the preconditions in the order of section 13.2.2. If one fails, responds with 304 or 412 and returns `false`. */
export function passesConditions(
  { request, response }: Call,
  { version, modifiedMs = NaN }: Resource,
  headers: Readonly<Record<string, string>> = {},
): boolean {
  const { match, noneMatch } = preconditionsOf(request)
  const isRead = request.method === 'GET' || request.method === 'HEAD'
  const has = (versions: Versions): boolean =>
    versions === '*' ? version > 0 : versions.includes(version)
  // A comparison with a missing or invalid date is false.
  const modified = Math.floor(modifiedMs / 1_000) * 1_000
  const isChanged = match ? !has(match) : modified > dateOf(request.headers['if-unmodified-since'])
  const isCached = noneMatch
    ? has(noneMatch)
    : isRead && modified <= dateOf(request.headers['if-modified-since'])
  if (!isChanged && !isCached) return true
  const own = { ...headers, ...(version > 0 && { etag: etagOf(version) }) }
  if (isRead && !isChanged) response.writeHead(304, { ...HEADERS, ...own }).end()
  else
    sendJson(
      response,
      412,
      { error: { code: 'CONFLICT', message: conflictOf(request, version) } },
      own,
    )
  return false
}

function conflictOf({ url = '', headers }: IncomingMessage, version: number): string {
  const noun = url.startsWith('/v1/blobs/') ? 'blob' : 'key'
  const state = version === 0 ? `there is no such ${noun}` : `the ${noun} has version ${version}`
  if (headers['if-match']?.includes('W/') !== true) return state
  return `${state}; a weak ETag, as from a compressing proxy, never matches: send If-Match: "VERSION"`
}

/** `Date.parse` alone accepts almost any text, and reads the asctime format as local time. */
function dateOf(header = ''): number {
  return /^\w{3,9},? .* \d\d:\d\d:\d\d (GMT|\d{4})$/.test(header)
    ? Date.parse(header.replace(/\d$/, '$& GMT'))
    : NaN
}
