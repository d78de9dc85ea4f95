// Observes the early campaigns (ADR 110) of simulated hosts.
import type { ConsensusFactory, GroupId, Tracer } from '@quorate/core'

/** The same algorithm, which reports each early campaign. */
export function traced(
  consensus: ConsensusFactory,
  onEarlyCampaign: (group: GroupId) => void,
): ConsensusFactory {
  const tracerOf = (inner: Tracer, group: GroupId): Tracer => ({
    enabled: true,
    event: (name) => void (name === 'campaign-early' && onEarlyCampaign(group)),
    mark: (name) => inner.mark(name),
  })
  return {
    ...consensus,
    create: (init) => consensus.create({ ...init, tracer: tracerOf(init.tracer, init.group) }),
  }
}
