// Serves the built site on loopback. `vitepress preview` listens on every interface, and fails if
// its port is taken.
import { once } from 'node:events'
import { statSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { base, withBase } from './base.mjs'

/** The directory of the built site, with a trailing separator. */
export const sitePath = fileURLToPath(new URL('../dist/', import.meta.url))

/** @type {Record<string, string>} */
const contentTypes = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.json': 'application/json',
  '.svg': 'image/svg+xml',
  '.png': 'image/png',
  '.woff2': 'font/woff2',
}

/**
 * The file that the site has for a URL path, if any.
 * @param {string} pathname
 */
export function fileOf(pathname) {
  if (!pathname.startsWith(base)) return undefined
  try {
    const page = decodeURIComponent(pathname.slice(base.length - 1))
    const path = join(sitePath, page.replace(/\/$/, '/index'))
    if (!path.startsWith(sitePath)) return undefined
    return [`${path}.html`, path].find((file) =>
      statSync(file, { throwIfNoEntry: false })?.isFile(),
    )
  } catch {
    // The path has a malformed escape, or is no valid file name.
    return undefined
  }
}

/**
 * Listens on `port`, or on any free port if `port` is taken.
 * @param {number} port
 */
export async function serveSite(port) {
  if (fileOf(base) === undefined) throw new Error('the site is not built; run `npm run docs`')
  const server = createServer((request, response) => {
    const [pathname = '/'] = (request.url ?? '/').split('?')
    const found = fileOf(pathname)
    // Readers may omit the trailing slash of a folder, or the site's path.
    const location = [`${pathname}/`, withBase(pathname), withBase(`${pathname}/`)].find(fileOf)
    if (found === undefined && location !== undefined && /^(?:\/[\w.-]+)*\/?$/.test(pathname)) {
      response.writeHead(302, { location }).end()
      return
    }
    const file = found ?? join(sitePath, '404.html')
    const headers = { 'content-type': contentTypes[extname(file)] ?? 'application/octet-stream' }
    readFile(file).then(
      (body) => response.writeHead(found === undefined ? 404 : 200, headers).end(body),
      () => response.writeHead(500).end(),
    )
  })
  await once(server.listen(port, '127.0.0.1'), 'listening').catch((error) => {
    if (error.code !== 'EADDRINUSE') throw error
    return once(server.listen(0, '127.0.0.1'), 'listening')
  })
  const address = /** @type {import('node:net').AddressInfo} */ (server.address())
  return { server, origin: `http://127.0.0.1:${address.port}` }
}
