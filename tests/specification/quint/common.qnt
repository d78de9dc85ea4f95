// What both specifications use: replicas, majorities, and operators on logs.
module common {
  type Id = int

  /// Stands for a missing vote, leader or target.
  pure val NONE: Id = 0
  pure val IDS: Set[Id] = 1.to(4)

  pure def max(a: int, b: int): int = if (a > b) a else b
  pure def min(a: int, b: int): int = if (a < b) a else b
  pure def sorted(ids: Set[Id]): List[Id] = range(1, IDS.size() + 1).select(i => ids.contains(i))

  /// An empty set of voters, such as the outgoing half outside a change, asks for nothing.
  pure def isMajority(ids: Set[Id], voters: Set[Id]): bool =
    voters == Set() or 2 * voters.intersect(ids).size() > voters.size()

  pure def take(list: List[a], count: int): List[a] = list.slice(0, min(count, list.length()))
  pure def drop(list: List[a], count: int): List[a] =
    if (count >= list.length()) [] else list.slice(count, list.length())
  pure def isPrefixOf(part: List[a], whole: List[a]): bool = whole.take(part.length()) == part

  /// A log after it has received another: entries are removed only where the two conflict.
  pure def merge(log: List[a], other: List[a]): List[a] = if (other.isPrefixOf(log)) log else other

  /// The network after a step. It holds 16 messages, and loses the oldest.
  pure def post(network: List[a], sent: List[a]): List[a] =
    network.concat(sent).drop(max(0, network.length() + sent.length() - 16))

  pure def toSet(list: List[a]): Set[a] = list.foldl(Set(), (seen, x) => seen.union(Set(x)))

  /// Simulations isolate each replica in turn for 25 steps, with pauses. Its messages arrive late.
  pure def isLinked(steps: int, src: Id, dst: Id): bool = {
    pure val isolated = (steps / 25 * 5) % 8
    src != isolated and dst != isolated
  }
}
