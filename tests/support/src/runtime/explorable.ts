// `switchable` with cores that an explorer can copy and recognise. Its algorithms must be explorable too.
import type {
  ByteWriter,
  ConsensusCore,
  ConsensusFactory,
} from '../../../../packages/core/src/index.ts'
import { SwitchableCore } from '../../../../packages/runtime/src/switchable/core.ts'
import type { Algorithms } from '../../../../packages/runtime/src/switchable/era.ts'
import { SwitchState } from '../../../../packages/runtime/src/switchable/state.ts'
import { switchable } from '../../../../packages/runtime/src/switchable/switchable.ts'

interface Explorable extends ConsensusCore {
  clone(): Explorable
  fingerprint(writer: ByteWriter): void
}

export function explorableSwitchable(
  first: ConsensusFactory,
  second: ConsensusFactory,
): ConsensusFactory {
  const factory = switchable(first, second)
  return {
    ...factory,
    create: (init) => new ExplorableCore(new SwitchState(init, factory.algorithms as Algorithms)),
  }
}

class ExplorableCore extends SwitchableCore {
  clone(): ExplorableCore {
    const { core, log, transition, request, calls, held, readers } = this.r
    return new ExplorableCore(
      Object.assign(Object.create(SwitchState.prototype) as SwitchState, this.r, {
        core: (core as Explorable | undefined)?.clone(),
        log: { ...log },
        transition: transition && { ...transition, donors: [...transition.donors] },
        request: request && structuredClone(request),
        calls: calls && new Map(calls),
        held: [...held],
        readers: readers && new Map(readers),
      }),
    )
  }

  /** The explorer itself adds the disk, which has the era, the seal and the target. */
  fingerprint(writer: ByteWriter): void {
    const { core, transition, request, calls, held, now, quietUntil } = this.r
    const waiting = transition && [transition.hasLed, transition.donors, now >= transition.askAt]
    const checking = request && [request.sealBy !== undefined, [...(request.round?.replies ?? [])]]
    writer.text(
      JSON.stringify([waiting, checking, [...(calls?.keys() ?? [])], held, now < quietUntil]),
    )
    ;(core as Explorable | undefined)?.fingerprint(writer)
  }
}
