// The syntax of HTTP and WebDAV that the server needs: paths, ranges, entity tags and properties.
import type { IncomingHttpHeaders } from 'node:http'
import type { BlobInfo } from '@quorate/blobs'
import { isFolder } from './tree.ts'

export class HttpError extends Error {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** The decoded path of a request target or of a destination. */
export function pathOf(target: string): string {
  try {
    const url = new URL(target.startsWith('/') ? `http://localhost${target}` : target)
    const segments = url.pathname.split('/').filter(Boolean).map(decodeURIComponent)
    if (url.hash === '' && !segments.some((segment) => segment.includes('/'))) {
      return segments.map((segment) => `/${segment}`).join('')
    }
  } catch {
    // Refused below.
  }
  throw new HttpError(
    400,
    'a path must be percent-encoded UTF-8, without a fragment or an encoded slash',
  )
}

export function etagOf({ version }: BlobInfo): string {
  return `"${version}"`
}

/** The precondition that fails, if any. */
export function failedCondition(
  headers: IncomingHttpHeaders,
  item: BlobInfo | undefined,
): string | undefined {
  const matches = (tags: string): boolean =>
    item !== undefined && tags.split(',').some((tag) => ['*', etagOf(item)].includes(tag.trim()))
  if (headers['if-match'] !== undefined && !matches(headers['if-match'])) return 'If-Match'
  return matches(headers['if-none-match'] ?? '') ? 'If-None-Match' : undefined
}

/** A single byte range. HTTP lets a server answer any other with the whole file. */
export function rangeOf(
  headers: IncomingHttpHeaders,
  item: BlobInfo,
): { start: number; end: number } | undefined {
  const [, first = '', last = ''] = /^bytes=(\d*)-(\d*)$/.exec(headers.range ?? '') ?? []
  if (first + last === '' || (headers['if-range'] ?? etagOf(item)) !== etagOf(item))
    return undefined
  const size = item.sizeBytes
  const start = first === '' ? Math.max(0, size - Number(last)) : Number(first)
  const end = first === '' || last === '' ? size : Math.min(size, Number(last) + 1)
  if (start >= end) throw new HttpError(416, `the file has ${size} bytes`)
  return { start, end }
}

/** One element of a multistatus. The name appears only percent-encoded, so it cannot become markup. */
export function propertiesOf(item: BlobInfo): string {
  return `<response>
<href>${item.name.split('/').map(encodeURIComponent).join('/')}</href>
<propstat><prop>
<resourcetype>${isFolder(item) ? '<collection/>' : ''}</resourcetype>
<getcontentlength>${item.sizeBytes}</getcontentlength>
<getlastmodified>${new Date(item.modifiedMs).toUTCString()}</getlastmodified>
${isFolder(item) ? '' : `<getetag>${etagOf(item)}</getetag>`}
</prop><status>HTTP/1.1 200 OK</status></propstat>
</response>`
}
