// What a host accepts as an operator's request, and what it tells `allowCluster` about it.
import { encodeUtf8 } from '@quorate/core'
import { expect, it } from 'vitest'
import { clusterActionOf, parseClusterRequest } from '../../src/store/remote/cluster-requests.ts'

const parse = (text: string) => parseClusterRequest(encodeUtf8(text))

it.each([
  ['{', 'MALFORMED'],
  ['null', 'MALFORMED'],
  ['{"operation":["pause"]}', 'MALFORMED'],
  ['{"operation":"verify","restore":"yes"}', 'MALFORMED'],
  ['{"operation":"drain","host":{}}', 'MALFORMED'],
  ['{"operation":"constructor"}', 'NOT_SUPPORTED'],
])('rejects %s with %s', (text, code) => {
  expect(() => parse(text)).toThrow(expect.objectContaining({ code }))
})

it('rejects a request over 4 KiB before parsing it', () => {
  expect(() => parse('['.repeat(4_097))).toThrow(
    expect.objectContaining({ code: 'LIMIT_EXCEEDED' }),
  )
})

it('a policy sees only the host that the operation uses, and no claims of the client', () => {
  const request = parse('{"operation":"pause","host":"a","isReadOnly":true}')
  expect(clusterActionOf(request)).toEqual({ operation: 'pause', isReadOnly: false })
})
