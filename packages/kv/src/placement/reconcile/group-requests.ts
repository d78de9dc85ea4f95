// The answers of a host to requests about one shard's group, in a managed placement and without one.
import { changeGroup, groupView, notLeader } from '@quorate/cluster/internal'
import type { GroupView } from '@quorate/cluster/internal'
import { ByteWriter, QuorateError } from '@quorate/core'
import { describeState, heldPage, holdState } from '../../backup/captures.ts'
import { compareReplicas } from '../../compare/comparison.ts'
import { answerDigest } from '../../compare/digest.ts'
import { encodeCommand } from '../../machine/command.ts'
import { decodeResult } from '../../machine/result.ts'
import { isBackupRequest } from '../../protocol/request-checks.ts'
import { answerBackup, fenceShard } from '../../replica/backup-requests.ts'
import type { Store } from '../../replica/store.ts'
import { encodeAnswerJson } from '../../protocol/admin.ts'
import type { AdminRequest } from '../../protocol/admin.ts'

/** Answers what concerns one shard's group; its leader must be here. */
export async function answerForGroup(
  store: Store,
  request: AdminRequest,
  timeoutMs: number,
): Promise<Uint8Array> {
  if (request.op === 'features') return encodeAnswerJson(store.features.report())
  if (isBackupRequest(request)) return answerBackup(store, request, timeoutMs)
  if (!('shard' in request)) {
    throw new QuorateError('NOT_SUPPORTED', 'the placement of this store is not managed')
  }
  const { shard } = request
  const served = store.replica(shard)
  // A state is read where it is held, also once another host leads.
  if (request.op === 'captured') return heldPage(served?.machine, request, store.pageBytesMax)
  if (request.op === 'mark' || request.op === 'digest' || request.op === 'refill') {
    return encodeAnswerJson(await answerDigest(served, request, store.host.clock, timeoutMs))
  }
  const status = served?.replica.consensus()
  if (served === undefined || status?.role !== 'leader') {
    throw notLeader(store.host.id, `shard ${shard}`, status?.leader)
  }
  const { replica, machine } = served
  switch (request.op) {
    case 'group': {
      const led = await groupView(store.host, replica, status, timeoutMs)
      const { epoch, bytes } = machine.info()
      const nowMs = store.isTimeAgreed() ? served.nowMs : undefined
      const aheadMs = nowMs === undefined ? undefined : nowMs - store.timeMs()
      const view: GroupView = { ...led, epoch, bytes, aheadMs }
      return encodeAnswerJson(view)
    }
    case 'end-sessions':
    case 'restore-settle':
    case 'raise-revision-once':
    case 'raise-revision':
      return encodeAnswerJson(await fenceShard(store, served, request, timeoutMs))
    case 'range-feed':
      await replica.readBarrier('quorum', { timeoutMs })
      return served.feed.answer(request, store.pageBytesMax)
    case 'asked':
      return encodeAnswerJson(served.sampledKeys())
    case 'compare':
      return encodeAnswerJson(await compareReplicas(store, served, request.restore, timeoutMs))
    case 'capture': {
      await replica.readBarrier('quorum', { timeoutMs })
      // The backup may have asked a host that has missed the closing. A leader cannot have missed it.
      store.restores.check('keys')
      const timeMs = await served.timeMs()
      const capture = (): Uint8Array => {
        const held =
          request.drainOnly === true
            ? describeState(machine, store.host)
            : holdState(machine, store.host, timeMs, request.start, request.user)
        return encodeAnswerJson({
          ...held,
          steps: machine.transactions.steps,
          // Expired keys are left out even before a command removes them.
          changed: machine.nextExpiryMs <= timeMs ? machine.revision + 1 : machine.changed,
        })
      }
      return served.backups.whilePaused(request.cut, request.pauseMs ?? 0, timeoutMs, capture)
    }
    case 'membership':
    case 'transfer':
      return changeGroup(replica, request, timeoutMs)
    case 'fence': {
      const command = { type: 'fence', shard, epoch: 0, next: request.epoch } as const
      const payload = encodeCommand({ ...command, timeMs: store.timeMs() })
      const result = decodeResult(await served.proposeTimed(payload, { timeoutMs }))
      if (!result.ok) throw new QuorateError(result.code, result.message)
      const writer = new ByteWriter(8)
      writer.varint(result.revision)
      return writer.finish()
    }
    default:
      throw new QuorateError('NOT_SUPPORTED', `a shard's leader does not know "${request.op}"`)
  }
}
