// Marks a replica whose creator knows the history of every disk, as the simulator does.

/**
 * With this option of `createReplica`, the host neither asks its peers about the group nor stores its former members.
 * A simulated run thus has only the messages and writes of the algorithm under test.
 */
export const SUPERVISED: unique symbol = Symbol.for('@quorate/supervised')
