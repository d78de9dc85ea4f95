// Single-decree Paxos: what each acceptor has stored, what proposers have learned, and all messages.
import type { JSX } from 'preact'
import type { SynodMessage, SynodProposal } from '@quorate/paxos'
import type { SynodState } from '../engine/synod.ts'
import { colourOf } from './ring.tsx'
import type { Words } from './words.ts'

function proposalText(proposal: SynodProposal<string> | undefined): string {
  return proposal === undefined ? '–' : `${proposal.ballot.attempt}: ${proposal.value}`
}

function messageText(message: SynodMessage<string>): string {
  if (message.type === 'accept') return `accept ${proposalText(message)}`
  if (message.type === 'prepare') return `prepare ${message.ballot.attempt}`
  if (message.type === 'promise' && message.accepted)
    return `promise (${proposalText(message.accepted)})`
  return message.type
}

/** The acceptors and the messages. */
export function Acceptors({
  state: { acceptors, exchanges, chosen },
  words,
}: {
  state: SynodState
  words: Words
}): JSX.Element {
  return (
    <>
      <ul class="logs acceptors">
        {Object.entries(acceptors).map(([id, { promised, accepted }]) => (
          <li key={id}>
            <b class={`chip ${colourOf(id)}`}>{id}</b>
            <span>
              {words.promised} <b>{promised?.attempt ?? '–'}</b>
            </span>
            <span>
              {words.accepted} <b>{proposalText(accepted)}</b>
            </span>
          </li>
        ))}
        {Object.entries(chosen).map(([id, value]) => (
          <li key={id}>
            <b class="chip host-8">{id}</b>
            <span>
              {words.chosen} <b>{value ?? '–'}</b>
            </span>
          </li>
        ))}
      </ul>
      <ol class="frames exchanges">
        {exchanges.map(({ from, to, request, reply }, at) => (
          <li key={at}>
            {from} → {to} {messageText(request)} ← <b>{messageText(reply)}</b>
          </li>
        ))}
      </ol>
    </>
  )
}
