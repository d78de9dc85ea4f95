// Runs before each test file, and gives property tests a fixed seed. Only the soak run draws others.
import fc from 'fast-check'

fc.configureGlobal({ seed: Number(process.env.SOAK_SEED ?? 1) })
