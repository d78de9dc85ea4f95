// The faults of hosts, disks, clocks, links and the network, as plain buttons and lists that a keyboard can use.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { FaultName, NetworkName } from '../engine/commands.ts'
import { FAULTS } from '../engine/commands.ts'
import type { ActProps } from './controls.tsx'
import { Form, HostSelect, Select, singleClick, useHost } from './controls.tsx'
import { colourOf } from './ring.tsx'

const NETWORK_TEXTS: Readonly<Record<NetworkName, string>> = {
  calm: 'fast: 0.7 ms',
  slow: 'slow: 60 ms',
  lossy: 'lossy: 10 % loss',
  reordering: 'reordering: 45 ms',
}

interface FaultsProps extends ActProps {
  readonly isManaged: boolean
}

/** The buttons. */
export function Faults({ state, isManaged, act }: FaultsProps): JSX.Element {
  return (
    <section class="card faults" aria-labelledby="faults-title">
      <div class="bar">
        <h2 id="faults-title">Inject failures</h2>
        {isManaged && (
          <button type="button" onClick={singleClick(() => act({ kind: 'add' }, 'A host joins'))}>
            Add a host
          </button>
        )}
      </div>
      <ul class="hosts">
        {state.hosts.map(({ id, state: how, leads, notes }) => {
          const isDown = how === 'down'
          const command = { kind: isDown ? 'restart' : 'kill', host: id } as const
          return (
            <li key={id}>
              <b class={`chip ${colourOf(id)} ${how}`}>{id}</b>
              <span>{isDown ? 'down' : how === 'starting' ? 'starting' : `leads ${leads}`}</span>
              <button
                type="button"
                class={isDown ? undefined : 'danger'}
                onClick={singleClick(() =>
                  act(command, isDown ? `${id} is started` : `${id} is killed`),
                )}
              >
                {isDown ? 'Restart' : 'Kill'}
                <span class="unseen"> {id}</span>
              </button>
              {notes.length > 0 && <small>{notes.join(', ')}</small>}
            </li>
          )
        })}
      </ul>
      <HostFaults state={state} isManaged={isManaged} act={act} />
      <Links state={state} act={act} />
      <Select
        label="Network"
        value={state.network}
        options={NETWORK_TEXTS}
        set={(name) => act({ kind: 'network', name }, `The network is ${name}`)}
      />
    </section>
  )
}

function HostFaults({ state, isManaged, act }: FaultsProps): JSX.Element {
  const [host, setHost] = useHost(state, 'a')
  const [wanted, setName] = useState<FaultName | 'drain'>('pause')
  const options = Object.fromEntries<string>(state.faults.map((each) => [each, FAULTS[each]]))
  if (isManaged) options.drain = 'drain its replicas'
  // Another store may not have the fault that was chosen.
  const name = wanted in options ? wanted : (state.faults[0] as FaultName)
  const submit = (): void =>
    act(
      name === 'drain' ? { kind: name, host } : { kind: 'fault', host, name },
      `${host}: ${options[name]}`,
    )
  return (
    <Form submit={submit}>
      <HostSelect label="At host" state={state} value={host} set={setHost} />
      <Select label="Fault" value={name} set={setName} options={options} />
      <button type="submit">Apply</button>
    </Form>
  )
}

function Links({ state, act }: ActProps): JSX.Element {
  const [from, setFrom] = useHost(state, 'a')
  const [to, setTo] = useHost(state, 'b')
  return (
    <div class="links">
      <Form submit={() => act({ kind: 'cut', from, to }, `The link ${from}–${to} is cut`)}>
        <HostSelect label="Link from" state={state} value={from} set={setFrom} />
        <HostSelect label="to" state={state} value={to} set={setTo} />
        <button type="submit">Cut</button>
        <button
          type="button"
          onClick={() => act({ kind: 'block', from, to }, `The link ${from}→${to} is cut`)}
        >
          Cut one way
        </button>
      </Form>
      <ul>
        {state.cuts.map(({ isOneWay, ...link }) => {
          const name = `${link.from}${isOneWay ? '→' : '–'}${link.to}`
          return (
            <li key={name}>
              <button
                type="button"
                onClick={() => act({ kind: 'heal', ...link }, `The link ${name} is healed`)}
              >
                Heal {name}
              </button>
            </li>
          )
        })}
      </ul>
    </div>
  )
}
