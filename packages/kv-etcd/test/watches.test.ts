// Watches at a member that is behind the others.
import { encodeUtf8 } from '@quorate/core'
import { expect, test } from 'vitest'
import { connect } from '../src/index.ts'
import { watchResponse } from '../src/messages.ts'
import { framed, header, member } from './support/member.ts'

function changeAt(revision: number): Uint8Array {
  const value = encodeUtf8(`${revision}`)
  const entry = { key: encodeUtf8('k'), created: 1, modified: revision, value, lease: 0n }
  const events = [{ type: 0, entry, before: undefined }]
  return framed(watchResponse.encode({ header: { ...header, revision }, events }))
}

test('a watch reports no change from before its start', async () => {
  // After it has got a snapshot, etcd 3.4.23 goes on from there, whatever the watch has asked for.
  const behind = await member((stream) => {
    stream.respond({ 'content-type': 'application/grpc' })
    stream.write(
      framed(watchResponse.encode({ header: { ...header, revision: 2 }, created: true })),
    )
    for (let revision = 4; revision <= header.revision + 1; revision++) {
      stream.write(changeAt(revision))
    }
  })
  const store = await connect({ addresses: [behind.address] })
  const versions: number[] = []
  for await (const { version } of store.watch()) {
    versions.push(version)
    if (version > header.revision) break
  }
  await store.close()
  behind.close()
  expect(versions).toEqual([header.revision + 1])
})
