// Runs each scenario of a state transfer (refill), which replaces the state of a replica with a snapshot from a peer.
import { noTracer } from '@quorate/core'
import { test } from 'vitest'
import { refills } from '../support/refills.ts'

test.each(Object.entries(refills))('%s', (_name, check) => check({ tracer: noTracer }))
