// Work that several callers may ask for while it is under way.

/** Runs at most one `work` for each key at a time. Callers wait for its end, and learn nothing of its result or error. */
export function shared<Key>(work: (key: Key) => Promise<unknown>): (key: Key) => Promise<void> {
  const running = new Map<Key, Promise<void>>()
  return (key) => {
    const end = (): void => void running.delete(key)
    const ended = running.get(key) ?? work(key).then(end, end)
    running.set(key, ended)
    return ended
  }
}
