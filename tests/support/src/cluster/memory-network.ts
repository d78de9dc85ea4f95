// The in-memory transport, for tests of packages that do not depend on it.
export { memoryNetwork } from '../../../../packages/transport-memory/src/index.ts'
