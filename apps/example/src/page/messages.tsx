// The line of messages: the running and waiting actions, the last failure, and what puts the links at risk.
import type { JSX } from 'preact'
import type { Picture } from '../picture.ts'
import type { Act } from './use-actions.ts'
import { nameOf, runningParts } from './view.ts'

interface MessagesProps {
  picture: Picture
  act: Act
  failure: string | undefined
  dismiss: () => void
}

export function Messages({ picture, act, failure, dismiss }: MessagesProps): JSX.Element {
  const { actions, choice, shards, map } = picture
  const parts = runningParts(picture)
  const unswapped = [...parts.consensus, ...parts.storage].filter(
    (name) => name !== choice.consensus && name !== choice.storage,
  )
  const isInMemory = parts.storage.includes('memory')
  const isIdle = actions.length === 0
  const running = actions.filter(({ isWaiting }) => !isWaiting)
  const waiting = actions.filter(({ isWaiting }) => isWaiting)
  const lost = shards.filter(({ hasQuorum }) => !hasQuorum).map((each) => `shard ${nameOf(each)}`)
  if (!map.hasQuorum) lost.push('the shard map')
  return (
    <div class="messages" role="status">
      {isIdle && unswapped.length === 0 && !isInMemory && <p class="soft">No action is running.</p>}
      {isIdle && unswapped.length > 0 && (
        <p class="callout warn">
          <b>The swap is incomplete:</b> some hosts still run {unswapped.join(' and ')}.{' '}
          <button class="link" onClick={() => act('/swap')}>
            Complete the swap
          </button>
        </p>
      )}
      {running.map(({ text }, at) => (
        <p key={at} class="callout info working">
          {text}…
        </p>
      ))}
      {waiting.length > 0 && (
        <p class="callout warn">
          <b>Waiting:</b> {waiting.map(({ text }) => text).join(' → ')}
        </p>
      )}
      {failure && (
        <p class="callout bad">
          {failure}{' '}
          <button class="link" onClick={dismiss}>
            Close
          </button>
        </p>
      )}
      {lost.length > 0 && (
        <p class="callout bad" role="alert">
          <b>No quorum:</b> {lost.join(', ')}. Restart a host.
        </p>
      )}
      {isInMemory && (
        <p class="callout warn">
          <b>In memory:</b> a crash of the app loses new links and clicks. Ctrl-C saves them.
        </p>
      )}
    </div>
  )
}
