// A command that invalidates its own credentials, and loses its connection between the change and the response.
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { join } from 'node:path'
import { temporaryDirectory } from '@quorate/test-support/system/temporary-directory'
import { expect, onTestFinished, test } from 'vitest'
import { openStore } from '../../src/index.ts'
import { hashPassword } from '../../src/server/auth/passwords.ts'
import { runInProcess } from './in-process.ts'

const PASSWORDS = { old: 'correct horse', new: 'battery staple' }

/** A host behind a proxy that drops its connections whenever the users change. */
async function hostThatDropsConnections() {
  const directory = temporaryDirectory()
  const file = (name: string): string => join(directory.path, name)
  for (const [name, password] of Object.entries(PASSWORDS)) await writeFile(file(name), password)
  const store = directory.own(await openStore({ data: file('data'), shards: 1, clients: 0 }))
  const sockets: Socket[] = []
  const proxy = createServer((near) => {
    const far = connect(Number(new URL(store.clientAddress as string).port), '127.0.0.1')
    for (const socket of [near, far]) sockets.push(socket.on('error', () => {}))
    near.pipe(far).pipe(near)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void proxy.close())
  store.kv.access.onChange(() => {
    for (const socket of sockets.splice(0)) socket.destroy()
  })
  const address = `ws://127.0.0.1:${(proxy.address() as AddressInfo).port}/client`
  const run = (...words: string[]): Promise<string> =>
    runInProcess(['user', ...words, '--timeout', '120000'], address)
  return { admin: store.kv.admin, file, run }
}

test('user add reports the first user as added although the response is lost', async () => {
  const { file, run } = await hostThatDropsConnections()
  expect(await run('add', 'root', '--admin', '--new-password-file', file('new'))).toBe(
    'added user root as an admin; every client must sign in',
  )
})

test('user password reports the own password as changed although the response is lost', async () => {
  const { admin, file, run } = await hostThatDropsConnections()
  const password = await hashPassword(PASSWORDS.old)
  await admin.changeUsers({ type: 'add', name: 'root', admin: true, password })
  const asRoot = ['--user', 'root', '--password-file', file('old')]
  expect(await run('password', '--new-password-file', file('new'), ...asRoot)).toBe(
    'root has a new password',
  )
})

test('user remove reports an unknown outcome if it removes its own user and the response is lost', async () => {
  const { admin, file, run } = await hostThatDropsConnections()
  const password = await hashPassword(PASSWORDS.old)
  for (const name of ['root', 'ada'])
    await admin.changeUsers({ type: 'add', name, admin: true, password })
  expect(await run('remove', 'ada', '--user', 'ada', '--password-file', file('old'))).toContain(
    'the change may have been made',
  )
})

test('user add refuses a user without permission, who knows the password of the named admin', async () => {
  const { admin, file, run } = await hostThatDropsConnections()
  const [old, password] = await Promise.all(Object.values(PASSWORDS).map(hashPassword))
  await admin.changeUsers({ type: 'add', name: 'root', admin: true, password })
  await admin.changeUsers({ type: 'add', name: 'ada', password: old })
  const asAda = ['--user', 'ada', '--password-file', file('old')]
  for (const name of ['root', 'bob'])
    expect(await run('add', name, '--admin', '--new-password-file', file('new'), ...asAda)).toBe(
      'user ada has no permission to manage the cluster',
    )
})
