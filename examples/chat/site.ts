// Stands in for your web server and identity provider: serves the page, and signs a token for any name.
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { memoryStorage } from '@quorate/storage-memory'
import { build } from 'esbuild'
import { SignJWT } from 'jose'
import { openChat } from './host.ts'

/** Starts the web server and one host, in memory and on loopback. */
export async function startSite(port: number) {
  // This path also holds for the compiled file in `dist`.
  const web = join(import.meta.dirname, '../chat/web')
  const html = await readFile(join(web, 'index.html'), 'utf8')
  const { outputFiles } = await build({
    entryPoints: [join(web, 'app.tsx')],
    bundle: true,
    write: false,
    minify: true,
    format: 'esm',
    target: 'es2023',
    // Only a clone needs these two options, since it uses the sources of the packages.
    conditions: ['@quorate/source'],
    alias: { quorate: join(web, '../../../packages/quorate/src/browser.ts') },
  })

  const server = createServer().listen(port, '127.0.0.1')
  await once(server, 'listening')
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const key = crypto.getRandomValues(new Uint8Array(32))
  const opening = openChat(0, [origin], key, { storage: memoryStorage(), shards: 1 })
  const sign = (sub: string): Promise<string> =>
    new SignJWT({ sub }).setProtectedHeader({ alg: 'HS256' }).setExpirationTime('5m').sign(key)

  async function contentOf(path = '/'): Promise<[type: string, body: string]> {
    const { pathname, searchParams } = new URL(path, origin)
    const user = searchParams.get('user') ?? 'ada'
    if (!/^\w{1,64}$/.test(user)) throw new Error('user must have 1 to 64 letters or digits')
    if (pathname === '/app.js') return ['text/javascript', outputFiles[0]!.text]
    if (pathname === '/token') return ['text/plain', await sign(user)]
    const { endUsersAddress } = await opening
    return ['text/html', html.replace('{user}', user).replace('{hosts}', endUsersAddress!)]
  }
  // Before the host is open, because a request without a listener never gets a response.
  server.on('request', (request, response) => {
    contentOf(request.url).then(
      ([type, body]) => response.writeHead(200, { 'content-type': type }).end(body),
      (error: Error) => response.writeHead(400).end(error.message),
    )
  })

  const host = await opening
  async function close(): Promise<void> {
    server.close().closeAllConnections()
    await host.close()
  }
  return { origin, host, sign, [Symbol.asyncDispose]: close }
}
