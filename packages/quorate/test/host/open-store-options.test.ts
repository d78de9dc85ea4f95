// What each wrong option of `openStore` is answered with, before a file or a socket is opened: a program in
// JavaScript can pass anything.
import { describe, expect, it } from 'vitest'
import { fsStorage } from '@quorate/storage-fs'
import { memoryStorage } from '@quorate/storage-memory'
import { memoryNetwork } from '@quorate/transport-memory'
import type { StoreOptions } from '../../src/index.ts'
import { openStore } from '../../src/index.ts'

const peers = { a: 'ws://127.0.0.1:7001', b: 'ws://127.0.0.1:7002' }
const storage = memoryStorage()
const transport = memoryNetwork().transport()
const secret = 'sixteen bytes or more'
const files = { caFile: 'missing.pem', certFile: 'missing.pem', keyFile: 'missing.pem' }

const refused: readonly [string, unknown, RegExp][] = [
  ['nothing', undefined, /openStore\(\{ data: '\.\/data' \}\), got undefined/],
  ['a path alone', './data', /openStore\(\{ data: '\.\/data' \}\), got "\.\/data"/],
  ['a misspelt option', { dta: 'x' }, /is "data" meant/],

  ['no place for data', {}, /data: '\.\/data'/],
  ['an empty path beside a storage', { data: '', storage }, /needs a data directory/],
  [
    'a volatile storage beside data',
    { data: 'x', storage: Object.assign(memoryStorage(), { supports: { durable: false } }) },
    /must be durable/,
  ],
  ['a URL as directory', { data: new URL('file:///x') }, /data: '\.\/data'.* got an object \(URL/],
  ['a directory as storage', { storage: './data' }, /such as fsStorage\('\.\/data'\), got/],
  ['a storage that was not called', { storage: memoryStorage }, /has to be called/],

  ['blobs without a directory', { storage, blobs: true }, /blobs need a directory/],
  ['a string as blobs', { storage, blobs: 'yes' }, /blobs must be true, false or an object/],
  ['a port as http', { storage, http: 7401 }, /http must be true, false or an object/],
  ['a string as http.names', { storage, http: { names: 'db' } }, /must be an array/],

  ['peers without id', { storage, peers }, /set id .*a, b/],
  ['an id that peers does not name', { storage, id: 'c', peers }, /"c" is not among a, b/],
  ['an inherited name', { storage, id: 'toString', peers }, /"toString" is not among a, b/],
  ['peers that are none', { storage, peers: null }, /peers must be an object/],
  ['no peers', { storage, id: 'a', peers: {} }, /peers must be an object/],
  ['peers as list', { storage, id: 'a', peers: ['ws://x'] }, /peers must be an object .* an array/],
  ['peers as map', { storage, id: 'a', peers: new Map() }, /peers must be an object .* \(Map\)/],
  [
    'an address that is none',
    { storage, id: 'a', peers: { ...peers, b: '127.0.0.1:7002' } },
    /address of b in peers .* such as ws:/,
  ],
  ['no address', { storage, id: 'a', peers: { ...peers, b: undefined } }, /of b .* got undefined/],
  ['one address for two', { storage, id: 'a', peers: { a: peers.a, b: peers.a } }, /for a and b/],
  [
    'TLS without certificates',
    { storage, id: 'a', peers: { a: 'wss://127.0.0.1:7001' } },
    /pass transport: webSockets/,
  ],
  ['an address for all', { storage, id: 'a', peers: { a: 'ws://0.0.0.0:7001' } }, /0\.0\.0\.0/],

  ['a secret without peers', { storage, secret }, /so it needs peers/],
  ['a short secret', { storage, id: 'a', peers, secret: 'short' }, /at least 16 bytes/],
  ['a number as secret', { storage, id: 'a', peers, secret: 12_345_678 }, /a string or bytes/],
  [
    'a secret beside a transport',
    { storage, id: 'a', transport, secret },
    /set it on the transport/,
  ],

  ['joining without an address of its own', { storage, join: 'ws://x' }, /peers: \{ d: 'ws:/],
  ['joining nowhere', { storage, id: 'a', peers, join: [] }, /join must be the client address/],
  [
    'joining at no URL',
    { storage, id: 'a', peers, join: '127.0.0.1:7002' },
    /join must be the client address/,
  ],
  [
    'joining with files that keep no addresses',
    { storage: fsStorage('./unused'), id: 'a', peers: { a: peers.a }, join: peers.b },
    /which keeps the addresses .* pass data beside storage/,
  ],
  ['a host alone that rejoins', { storage, rejoin: true }, /start a single host without it/],
  ['text as strictHelpers', { storage, strictHelpers: 'yes' }, /is no longer supported/],
  ['text as rejoin', { storage, rejoin: 'no' }, /rejoin must be true or false/],

  ['a port as text', { storage, clients: '7002' }, /clients must be a port .* got "7002"/],
  ['a port that is none', { storage, clients: -1 }, /clients must be a port/],
  ['null as port', { storage, clients: null }, /clients must be a port .* got null/],
  ['options as listener', { storage, clients: { port: 7002 } }, /webSocketListener\(\{ port/],

  ['true as tls', { storage, tls: true }, /tls must be \{ caFile/],
  ['tls without a CA', { storage, tls: { cert: 'x', key: 'x' } }, /got \{ cert, key \}/],
  ['paths as PEM', { storage, tls: { ca: 'x', cert: 'x', key: 'x' } }, /for paths, use/],
  ['PEM as a path', { storage, tls: { ...files, keyFile: '-----BEGIN x' } }, /must be a path/],
  ['a missing certificate', { storage, tls: files }, /^tls\.\w+File: missing\.pem cannot be read/],
  ['false as clientAuth', { storage, tls: { ...files, clientAuth: false } }, /or 'none'/],
  ['tls with a listener', { storage, tls: files, clients: transport }, /not a listener/],
  ['two secrets', { storage, id: 'a', peers, secret, secretFile: 'x' }, /not both/],
  ['a port in bind', { storage, bind: 'localhost:7001' }, /without a port/],
  ['a number as redis', { storage, redis: 6379 }, /such as \{ port: 6379 \}/],
  ['an open Redis port', { storage, bind: '0.0.0.0', redis: { port: 0 } }, /redis\.password/],
  ['Redis slots with ranges', { storage, shards: 'auto', redisSlots: true }, /^redisSlots needs/],
  ['a negative delay', { storage, shutdownDelayMs: -1 }, /shutdownDelayMs must be an integer/],

  ['no shards', { storage, shards: 0 }, /shards must be an integer/],
  ['text as replicas', { storage, replicas: '3' }, /replicas must be an integer/],
  ['an algorithm by name', { storage, consensus: 'paxos' }, /such as raft\(\), got "paxos"/],
  ['a transport by name', { storage, id: 'a', transport: 'ws' }, /such as webSockets/],
  ['a partitioner by name', { storage, partitioner: 'ring' }, /such as hashRing/],

  ['text as host', { storage, host: 'a' }, /host is an object of further options of createHost/],
  ['null as kv', { storage, kv: null }, /kv is an object of further options of createKv/],
  ['a misspelt option of the host', { storage, host: { clustr: 'x' } }, /is "cluster" meant/],
  ['the storage in host', { host: { storage } }, /pass storage or data beside host, not in it/],
  ['the id in host', { storage, host: { id: 'b' } }, /pass id beside host/],
  ['the transport in host', { storage, host: { transport } }, /pass transport beside host/],
  ['rejoin in host', { storage, host: { rejoin: true } }, /pass rejoin beside host/],
  ['the algorithm in kv', { storage, kv: { consensus: {} } }, /pass consensus beside kv/],
  ['the partitioner in kv', { storage, kv: { partitioner: {} } }, /pass partitioner beside kv/],
  ['rejoin in kv', { storage, kv: { rejoin: true } }, /pass rejoin beside kv/],
  [
    'a host in kv',
    { storage, kv: { host: {} } },
    /openStore makes the host: pass its options as host/,
  ],
]

describe('openStore', () => {
  it.each(refused)('refuses %s', async (_, options, message) => {
    await expect(openStore(options as StoreOptions)).rejects.toMatchObject({
      code: 'INVALID_OPTIONS',
      message: expect.stringMatching(message) as string,
    })
  })
})
