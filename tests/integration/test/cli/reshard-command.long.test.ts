// `quorate reshard` against a process of `quorate serve` that has users, and the other commands afterwards.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand, runWithInput } from '../support/processes.ts'
import { servedHosts } from '../support/served-hosts.ts'

const STORES = fileURLToPath(new URL('reshard-store.mjs', import.meta.url))

test('an admin reshards the keys and a store, and the host restarts with the new number', async () => {
  const hosts = await servedHosts()
  onTestFinished(() => hosts.remove())
  const file = (name: string): string => join(hosts.directory, name)
  let host = await hosts.serve('--shards', '2', '--stores', STORES)
  const run = (line: string, user = 'root') =>
    runCommand(
      ...line.split(' '),
      '--connect',
      host.clientAddress,
      '--user',
      user,
      '--password-file',
      file('password'),
    )
  const add = async (key: string): Promise<unknown> => {
    const authorization = `Basic ${btoa('root:correct horse')}`
    const url = new URL(`/v1/stores/carts/add?key=${key}`, host.dashboard)
    const headers = { authorization, 'content-type': 'application/json' }
    return (await fetch(url, { method: 'POST', headers, body: '[]' })).json()
  }
  await writeFile(file('password'), 'correct horse')
  const root = ['user', 'add', 'root', '--admin', '--new-password-file', '-']
  await runWithInput('correct horse', ...root, '--connect', host.clientAddress)
  await run(`user add ada --new-password-file ${file('password')}`)
  await Promise.all([run('put greeting hello'), add('x'), add('y'), add('z')])

  expect(await run('reshard 4', 'ada')).toMatchObject({ code: 7 })
  expect(await run('reshard 4 --wait')).toMatchObject({ code: 0, out: 'keys: 4 shards\n' })
  expect(await run('reshard 3 --store carts --wait')).toMatchObject({
    code: 0,
    out: 'store carts: 3 shards\n',
  })
  expect(host.log()).toMatch(/"audit":"refused","user":"ada".*"operation":"placement-reshard"/)
  expect(host.log()).toMatch(
    /"audit":"allowed","user":"root".*"operation":"placement-reshard".*carts 3/,
  )

  await host.stop()
  host = await hosts.serve('--shards', '4', '--stores', STORES)
  expect(await add('x')).toEqual({ value: 2 })
  expect(await run('get greeting')).toMatchObject({ code: 0, out: 'hello' })
  const [status, keys, records, verify, backup] = await Promise.all(
    ['status', 'export -', 'stores export carts -', 'verify', `backup ${file('all.qbk')}`].map(
      (line) => run(line),
    ),
  )
  expect(status).toMatchObject({ code: 0, out: expect.stringContaining('4 shards, 1 key') })
  expect(keys?.err.match(/records of store carts/g)).toHaveLength(1)
  expect(records?.out.trim().split('\n')).toHaveLength(3)
  expect(verify).toMatchObject({ code: 0, out: expect.stringContaining('4 of 4 shards are equal') })
  expect(backup).toMatchObject({ code: 0, out: expect.stringContaining('4 shards') })
  expect(await run(`restore ${file('all.qbk')} --overwrite --yes`)).toMatchObject({ code: 0 })
  expect(await add('x')).toEqual({ value: 3 })
}, 120_000)
