// Options before a subcommand count as those after it: otherwise the command would act on another cluster.
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { runCommand } from '../support/processes.ts'
import type { ServedHosts } from '../support/served-hosts.ts'
import { servedHosts } from '../support/served-hosts.ts'

let hosts: ServedHosts
let address: string
/** A data directory without a cluster. */
let nowhere: readonly string[]

beforeAll(async () => {
  hosts = await servedHosts()
  address = (await hosts.serve('--shards', '1', '--storage', 'memory')).clientAddress
  nowhere = ['--data', join(hosts.directory, 'none')]
})
afterAll(() => hosts.remove())

it.each(['user list', 'token list', 'leaders balance', 'members uncordon a', 'plan resume'])(
  '%s takes --connect and --json before its second word',
  async (line) => {
    const [group = '', ...rest] = line.split(' ')
    const before = ['--connect', address, '--json']
    const { code, out, err } = await runCommand(group, ...before, ...rest, ...nowhere)
    expect({ code, err }).toEqual({ code: 0, err: '' })
    expect(JSON.parse(out)).toBeTypeOf('object')
  },
)

it('the later of two counts', async () => {
  const args = ['user', '--connect', 'no address', 'list', '--connect', address]
  expect(await runCommand(...args)).toMatchObject({ code: 0 })
})
