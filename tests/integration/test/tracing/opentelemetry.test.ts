// The spans of calls and tasks, with the OpenTelemetry SDK.
import { SpanKind, SpanStatusCode, context } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import {
  BasicTracerProvider,
  InMemorySpanExporter,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-base'
import type { ReadableSpan } from '@opentelemetry/sdk-trace-base'
import { memoryStorage } from '@quorate/storage-memory'
import { eventuallyPasses } from '@quorate/test-support/time/eventually'
import { connectStore, defineStore, openStore, tracedClient, withTasks } from 'quorate'
import { expect, onTestFinished, test } from 'vitest'

const exporter = new InMemorySpanExporter()
const provider = new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] })
const tracer = provider.getTracer('test')
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())

const orders = defineStore({
  name: 'orders',
  shards: 1,
  perKey: { count: 0 },
  commands: {
    place(order, _card: string) {
      this.task('charge', [])
      return ++order.count
    },
    refuse() {
      throw Object.assign(new Error('secret'), { code: 'REFUSED' })
    },
  },
  queries: { count: (order) => order.count },
})

const named = (name: string): ReadableSpan[] =>
  exporter.getFinishedSpans().filter((span) => span.name === name)

test('calls are children of their request, and each attempt of a task has a trace of its own', async () => {
  const tasks = withTasks(
    orders,
    {
      async charge() {
        await tracedClient(this.use(orders), tracer).key('secret').count()
        if (this.attempt === 1) throw new Error('secret')
      },
    },
    { tracer },
  )
  const store = await openStore({
    storage: memoryStorage(),
    shards: 1,
    clients: 0,
    stores: [tasks],
  })
  const remote = tracedClient(
    await connectStore<typeof orders>('orders', store.clientAddress!),
    tracer,
  )
  onTestFinished(() => remote.close().then(() => store.close()))
  for (const client of [tracedClient(store.use(orders), tracer), remote])
    await tracer.startActiveSpan('request', async (span) => {
      // The second call is a retry from another trace.
      expect(await client.key('secret', { idempotencyKey: 'secret' }).place('secret')).toBe(1)
      await expect(client.key('secret').refuse()).rejects.toMatchObject({ code: 'REFUSED' })
      span.end()
    })
  await eventuallyPasses(() => expect(named('charge orders')).toHaveLength(2))

  const idsOf = (name: string) => named(name).map((span) => span.spanContext().spanId)
  const parentsOf = (name: string) => named(name).map((span) => span.parentSpanContext?.spanId)
  expect(parentsOf('place orders')).toEqual(idsOf('request'))
  expect(parentsOf('charge orders')).toEqual([undefined, undefined])
  expect(parentsOf('count orders')).toEqual(idsOf('charge orders'))
  expect(named('refuse orders')[1]).toMatchObject({
    kind: SpanKind.CLIENT,
    status: { code: SpanStatusCode.ERROR },
    attributes: {
      'db.collection.name': 'orders',
      'db.operation.name': 'refuse',
      'error.type': 'REFUSED',
    },
  })
  const id = named('charge orders')[0]!.attributes['messaging.message.id']
  expect(named('charge orders')).toMatchObject(
    [SpanStatusCode.ERROR, SpanStatusCode.UNSET].map((code, at) => ({
      kind: SpanKind.CONSUMER,
      status: { code },
      attributes: { 'messaging.message.id': id, 'quorate.task.attempt': at + 1 },
    })),
  )
  const exported = exporter.getFinishedSpans().map((span) => [span.attributes, span.status])
  expect(JSON.stringify(exported)).not.toContain('secret')
})
