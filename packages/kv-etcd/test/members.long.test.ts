// Real members that fail, run out of space, or demand certificates or tokens.
import { generateKeyPairSync } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { hasEtcd, startEtcd } from '@quorate/test-support/system/etcd'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../src/index.ts'
import { selfSigned } from './support/certificate.ts'

// Needs etcd.
test.skipIf(!hasEtcd())('calls and watches go on where members die', { tags: 'soak' }, async () => {
  await using etcd = await startEtcd({ members: 3 })
  const store = await connect({ addresses: etcd.addresses, timeoutMs: 60_000 })
  const long = { timeoutMs: 60_000 }
  const seen: string[] = []
  let started = (): void => {}
  const begun = new Promise<void>((resolve) => (started = resolve))
  const watching = (async () => {
    for await (const event of store.watch({ prefix: 'k', onStart: () => started() })) {
      seen.push(event.keyText())
      if (event.keyText() === 'k/end') break
    }
  })()
  await begun
  for (let round = 0; round < 3; round++) {
    await etcd.kill(round)
    const key = `k/${round}`
    // Where the outcome of a write is unknown, a compare-and-set makes it safe to repeat.
    for (let written = false; !written;) {
      written = await store.compareAndSet(key, { absent: true }, 'v', long).then(
        () => true,
        (error: { readonly code: string }) => {
          expect(error.code).toBe('OUTCOME_UNKNOWN')
          return false
        },
      )
    }
    expect((await store.get(key, long))?.text()).toBe('v')
    etcd.start(round)
  }
  await store.put('k/end', '', long)
  await watching
  expect(seen).toEqual(['k/0', 'k/1', 'k/2', 'k/end'])
  await store.close()
})

// Needs etcd.
test.skipIf(!hasEtcd())(
  'members and clients show certificates where both demand them',
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'quorate-etcd-tls-'))
    const { cert, key } = await selfSigned()
    const [certFile, keyFile] = [join(directory, 'cert.pem'), join(directory, 'key.pem')]
    writeFileSync(certFile, cert)
    writeFileSync(keyFile, key)
    const files = ['--cert-file', certFile, '--key-file', keyFile, '--trusted-ca-file', certFile]
    await using etcd = await startEtcd({ scheme: 'https', flags: [...files, '--client-cert-auth'] })
    const { addresses } = etcd
    const store = await connect({ addresses, tls: { ca: cert, cert, key }, timeoutMs: 60_000 })
    await store.put('k', 'v')
    expect((await store.get('k'))?.text()).toBe('v')
    await store.close()
    // On a busy machine the deadline can pass before the first handshake has ended.
    let strange: unknown
    do strange = await connect({ addresses, timeoutMs: 500 }).catch((error: unknown) => error)
    while (strange instanceof Error && /within 500 ms$|in time$/.test(strange.message))
    expect(strange).toMatchObject({
      code: 'TIMEOUT',
      message: expect.stringContaining('certificate'),
    })
    const nameless = connect({ addresses, tls: { ca: cert }, timeoutMs: 500 })
    await expect(nameless).rejects.toMatchObject({ code: 'TIMEOUT' })
    rmSync(directory, { recursive: true, force: true })
  },
)

// Needs etcd.
test.skipIf(!hasEtcd())('a client renews its JWT after another user is added', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-etcd-jwt-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const file = join(directory, 'key.pem')
  writeFileSync(file, privateKey.export({ type: 'sec1', format: 'pem' }))
  await using etcd = await startEtcd({
    flags: ['--bcrypt-cost', '4', '--auth-token', `jwt,priv-key=${file},sign-method=ES256`],
  })
  const { addresses } = etcd
  await (await connect({ addresses, timeoutMs: 60_000 })).close()
  etcd.ctl('user', 'add', 'root:secret')
  etcd.ctl('auth', 'enable')
  await using store = await connect({ addresses, user: 'root', password: 'secret' })
  etcd.ctl('--user', 'root:secret', 'user', 'add', 'other:secret')
  await store.put('k', 'v')
  expect((await store.get('k'))?.text()).toBe('v')
})

// Needs etcd.
test.skipIf(!hasEtcd())(
  'at the quota, NO_SPACE stores nothing, deletes work, and writes resume after disarming',
  async () => {
    await using etcd = await startEtcd({ flags: ['--quota-backend-bytes', '500000'] })
    await using store = await connect({ addresses: etcd.addresses, timeoutMs: 60_000 })
    await store.put('old', 'v')
    await expect(store.put('large', new Uint8Array(600_000))).rejects.toMatchObject({
      code: 'OUTCOME_UNKNOWN',
    })
    await expect(store.increment('count')).rejects.toMatchObject({ code: 'NO_SPACE' })
    expect(await store.delete('old')).toBe(true)
    etcd.ctl('alarm', 'disarm')
    expect(await store.increment('count')).toBe(1)
  },
)
