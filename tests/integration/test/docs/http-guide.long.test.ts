// The guide to HTTP, word for word: every command in it is run, and prints what stands below it.
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { ServedHosts } from '../support/served-hosts.ts'
import { servedHosts } from '../support/served-hosts.ts'

const GUIDE = new URL('../../../../docs/develop/http.md', import.meta.url)
let hosts: ServedHosts
let origin: string

beforeAll(async () => {
  hosts = await servedHosts()
  origin = (await hosts.serve('--shards', '2')).dashboard
})
afterAll(() => hosts.remove())

/** Matches an expected output, in which `…` is anything on one line. */
function pattern(expected: string): RegExp {
  const parts = expected
    .split('…')
    .map((part) => part.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`))
  return new RegExp(`^${parts.join('.*')}`)
}

it('does what it says', async () => {
  const blocks = [...(await readFile(GUIDE, 'utf8')).matchAll(/```sh\n(.*?)```/gs)]
  const examples = blocks.flatMap(([, text = '']) => [...text.matchAll(/(.*?)\n# → ([^\n]*)\n/gs)])
  expect(examples.length).toBeGreaterThan(12)
  for (const [, command = '', expected = ''] of examples) {
    const here = command.replaceAll('http://127.0.0.1:7401', origin)
    const { stdout } = await promisify(execFile)('bash', [
      '-c',
      here.replaceAll('curl ', 'curl -sS '),
    ])
    expect({ command, stdout }).toEqual({
      command,
      stdout: expect.stringMatching(pattern(expected)) as string,
    })
  }
})

it('names a document that hosts serve', async () => {
  const response = await fetch(`${origin}/v1/openapi.json`)
  expect(response.headers.get('content-type')).toBe('application/json')
  expect(await response.json()).toMatchObject({ openapi: '3.1.0' })
})
