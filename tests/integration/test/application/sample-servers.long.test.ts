// The HTTP servers of the template and the examples keep running after bad requests. The example app has its own test.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { sendBadRequests } from '@quorate/test-support/system/bad-requests'
import { freePort } from '@quorate/test-support/system/free-port'
import { expect, it, onTestFinished } from 'vitest'
import { root } from '../../../../scripts/setup.mjs'

const SERVERS = [
  { name: 'notes', command: 'packages/create-quorate/templates/notes/src/host.js', paths: ['/'] },
  { name: 'chat', command: 'examples/run.mjs chat PORT', paths: ['/', '/token', '/app.js'] },
  { name: 'webdav', command: 'examples/run.mjs webdav DATA PORT', paths: ['/', '/missing/'] },
]

it.each(SERVERS)(
  '$name responds to bad requests without a server error, and keeps running',
  { timeout: 120_000 },
  async ({ command, paths }) => {
    const port = await freePort()
    const data = mkdtempSync(join(tmpdir(), 'quorate-sample-'))
    const settings: Record<string, string> = { PORT: String(port), DATA: data }
    const args = command.split(' ').map((word) => settings[word] ?? word)
    const server = spawn(process.execPath, args, {
      cwd: root,
      env: { ...process.env, ...settings },
      stdio: ['ignore', 'ignore', 'inherit'],
    })
    onTestFinished(async () => {
      if (server.kill('SIGKILL')) await once(server, 'exit')
      rmSync(data, { recursive: true })
    })
    const statusOf = async (method: string): Promise<number> =>
      (await fetch(`http://127.0.0.1:${port}/absent`, { method })).status
    await expect.poll(() => statusOf('GET'), { timeout: 60_000 }).toBeLessThan(500)

    expect(await sendBadRequests(port, paths)).toEqual([])
    expect(await statusOf('HEAD')).toBe(await statusOf('GET'))
    expect(server.exitCode).toBeNull()
  },
)
