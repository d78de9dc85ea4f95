// The file of an operator over HTTP: it gives access for as long as it is there, also to a request without an end.
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { get } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { httpRig } from './rig.ts'

const SECRET = 'x'.repeat(40)

it('ends a watch once the file is removed', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-recovery-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  const file = join(directory, 'a.recovery-token')
  await writeFile(file, SECRET)
  const rig = await httpRig([], file)
  onTestFinished(() => rig.close())
  const { kv } = rig.store
  const password = { id: 'p1', hash: 'x' }
  await kv.admin.changeUsers({ type: 'add', name: 'root', admin: true, password })
  const headers = { authorization: `Bearer ${SECRET}` }
  const call = get({ port: rig.port, host: '127.0.0.1', path: '/v1/watch', headers, agent: false })
  const [response] = (await once(call, 'response')) as [IncomingMessage]
  expect(response.statusCode).toBe(200)
  await rm(file)
  let text = ''
  // A poll that has begun still gets its answer; each event makes the next change.
  for await (const part of response as AsyncIterable<Buffer>) {
    text += part.toString()
    if (text.split('event: put').length > 10) break
    await kv.put('k', 'v')
  }
  expect(text).toMatch(/event: failure\ndata: \{"code":"UNAUTHORIZED"/)
})
