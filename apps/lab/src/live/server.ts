// The server of the live lab: the files of the page, and the requests that start, break and show clusters.
// It listens on loopback, and accepts those requests only from its own pages.
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { QuorateError, isQuorateError } from '@quorate/core'
import { readScript } from '../engine/commands.ts'
import { readScene } from '../page/address.ts'
import { LiveLabs } from './live-labs.ts'

const TYPES: Readonly<Record<string, string>> = {
  html: 'text/html',
  js: 'text/javascript',
  css: 'text/css',
}

/** Serves the pages in a folder until the process is asked to stop; resolves to the port. */
export async function serveLive(folder: string, port: number): Promise<number> {
  const labs = new LiveLabs()
  const server = createServer((request, response) => {
    const reply = (status: number, body: unknown): void =>
      void response
        .writeHead(status, { 'content-type': 'application/json' })
        .end(JSON.stringify(body))
    if (request.method !== 'POST') {
      sendFile(folder, request.url ?? '/', response).catch(() => response.writeHead(404).end())
    } else {
      answer(labs, request).then(
        (body) => reply(200, body),
        (error: unknown) => {
          if (!isQuorateError(error))
            return reply(500, { code: 'UNAVAILABLE', message: String(error) })
          const { code, message } = error
          reply(code === 'UNAUTHORIZED' ? 403 : 400, { code, message })
        },
      )
    }
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
    process.on(signal, () => {
      server.close().closeAllConnections()
      labs.closeAll()
    })
  }
  return (server.address() as AddressInfo).port
}

async function sendFile(folder: string, url: string, response: ServerResponse): Promise<void> {
  const [, name, type = ''] =
    /^\/([\w.-]+\.(html|js|css))$/.exec(url === '/' ? '/index.html' : url) ?? []
  if (name === undefined) return void response.writeHead(404).end()
  const body = await readFile(join(folder, name))
  response.writeHead(200, { 'content-type': TYPES[type], 'x-frame-options': 'DENY' }).end(body)
}

/** The argument of a request is its query, in the text form of scenes and scripts; Node limits its length. */
async function answer(
  labs: LiveLabs,
  { url = '', headers, socket }: IncomingMessage,
): Promise<unknown> {
  const own = ['127.0.0.1', 'localhost'].map(
    (name) => new URL(`http://${name}:${socket.localPort}`).origin,
  )
  if (!own.includes(headers.origin ?? ''))
    throw new QuorateError('UNAUTHORIZED', `only pages of ${own.join(' or ')} control the lab`)
  const [, action, id = '', text = ''] = /^\/api\/(\w+)\/([\w-]*)(?:\?(.*))?$/.exec(url) ?? []
  if (action === 'create') return labs.create(readScene(text).settings)
  if (action === 'close') {
    labs.close(id)
    return {}
  }
  if (action !== 'update')
    throw new QuorateError('INVALID_ARGUMENT', 'the requests are create, update and close')
  for (const { command } of readScript(text)) await labs.lab(id).command(command)
  return labs.snapshot(id)
}
