// A client whose connection has no room for a reply.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ClientListener, Connection, ConnectionHandlers } from '@quorate/core'
import { raft } from '@quorate/raft'
import { createHost } from '@quorate/runtime'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import { expect, onTestFinished, test } from 'vitest'
import { createLog, serveLog } from '../src/index.ts'
import { numbered, unnumbered, unpackReply } from '../src/wire/message.ts'

test('a dropped reply is reported once the connection has room', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-log-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const transport = memoryNetwork().transport()
  await using host = await createHost({ id: 'a', transport, storage: memoryStorage() })
  await using log = await createLog({ host, consensus: raft(), members: ['a'], directory })
  let accept!: (connection: Connection) => ConnectionHandlers
  const start: ClientListener['start'] = async (_, onConnection) => void (accept = onConnection)
  await serveLog({ log, listener: { start } as ClientListener })
  const frames: Uint8Array[] = []
  let isFull = true
  let onRoom = (): void => {}
  await new Promise<void>((onDropped) => {
    const handlers = accept({
      close() {},
      send(frame) {
        if (isFull) onDropped()
        else frames.push(frame)
        return isFull ? 'dropped' : 'queued'
      },
      mustWait(_, callback) {
        onRoom = callback
        return isFull
      },
    })
    handlers.onFrame(numbered(7, new Uint8Array(0)))
  })
  isFull = false
  onRoom()
  const replies = frames.map((frame) => unnumbered(frame))
  expect(replies).toMatchObject([{ head: 7 }])
  expect(() => unpackReply(replies[0]?.body as Uint8Array)).toThrow('fast enough')
})
