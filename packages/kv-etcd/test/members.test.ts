// Real members that fail, and members that demand certificates.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { connect } from '../src/index.ts'
import { selfSigned } from './support/certificate.ts'
import { hasEtcd, startEtcd } from './support/etcd.ts'

// Needs etcd.
test.skipIf(!hasEtcd())('calls and watches go on where members die', async () => {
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
