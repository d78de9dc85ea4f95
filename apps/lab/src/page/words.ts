// The page's own words around a lesson, in the languages that lessons are written in.
import type { Role } from '@quorate/core'
import type { BankState } from '../engine/bank.ts'
import type { NetworkName } from '../engine/commands.ts'
import { EPOCH_NAMES } from '../engine/happenings.ts'
import type { HostView } from '../engine/lab.ts'
import type { Algorithm } from '../engine/settings.ts'
import type { Purpose } from '../engine/traffic.ts'

/** The languages of the lessons. */
export type Language = 'en' | 'zh'

/** The words of a page in one language. */
export interface Words {
  readonly right: string
  readonly wrong: string
  readonly skip: string
  readonly next: string
  readonly startAgain: string
  readonly lines: string
  readonly papers: string
  readonly without: string
  readonly runWithout: string
  readonly runWith: string
  readonly violation: string
  readonly noViolation: string
  readonly keys: string
  readonly moved: string
  readonly promised: string
  readonly accepted: string
  readonly chosen: string
  readonly end: string
  readonly host: string
  readonly holds: string
  readonly leads: string
  readonly hostTitle: string
  readonly link: string
  readonly message: string
  readonly shard: string
  readonly logs: string
  readonly index: string
  readonly committed: string
  readonly uncommitted: string
  readonly onDisk: string
  readonly timer: string
  readonly hint: string
  readonly inspector: string
  readonly close: string
  readonly kill: string
  readonly restart: string
  readonly freeze: string
  readonly cut: string
  readonly heal: string
  readonly drop: string
  readonly connected: string
  readonly isCut: string
  readonly inFlight: string
  readonly sent: string
  readonly lost: string
  readonly delay: string
  readonly pauseForMessages: string
  readonly play: string
  readonly pause: string
  readonly back: string
  readonly sandbox: string
  readonly checkerOutput: string
  readonly epochs: Readonly<Record<Algorithm, string>>
  /** The labels of a vote that was given and of those received; then the same for Paxos. */
  readonly votes: readonly [string, string]
  readonly promises: readonly [string, string]
  /** How a network distorts the figures. */
  readonly networks: Readonly<Partial<Record<NetworkName, string>>>
  /** Translates a note of a host. */
  readonly note: (note: string) => string
  readonly bank: Readonly<
    Record<'coordinator' | 'read' | 'waiting' | 'primary' | 'locked' | 'commit' | 'abort', string>
  > & { readonly states: Readonly<Record<BankState['coordinator'], string>> }
  readonly roles: Readonly<Record<Role | HostView['state'] | 'preVote', string>>
  readonly purposes: Readonly<Record<Purpose, string>>
  readonly size: (hosts: number, shards: number) => string
  readonly entries: (stored: number, committed: number) => string
  /** The text of the link to the lab, and what follows it. */
  readonly open: readonly [string, string]
}

/** The notes that can occur in a lesson. */
const NOTES_ZH: Readonly<Record<string, string>> = {
  paused: '已暂停',
  'slow clock': '时钟偏慢',
  draining: '排空中',
  drained: '已排空',
}

export const WORDS: Readonly<Record<Language, Words>> = {
  en: {
    right: 'Right.',
    wrong: 'Not quite.',
    skip: 'Skip to the end of this step',
    next: 'Next step',
    startAgain: 'Start again',
    lines: 'Source:',
    papers: 'References',
    without: 'Without the rule',
    runWithout: 'Run without the rule',
    runWith: 'Run with the rule',
    violation: 'The checker found a violation:',
    noViolation: 'The checker found no violation.',
    keys: 'keys',
    moved: 'moved',
    promised: 'promised',
    accepted: 'accepted',
    chosen: 'chosen',
    end: 'Next steps',
    host: 'host',
    holds: 'replicas',
    leads: 'leads',
    hostTitle: 'Host',
    link: 'Link',
    message: 'Message',
    shard: 'shard',
    logs: 'Logs',
    index: 'index',
    committed: 'committed',
    uncommitted: 'uncommitted',
    onDisk: 'host down',
    timer: 'election timer',
    hint: 'Click a host, link or message, or use Tab and arrows.',
    inspector: 'Inspector',
    close: 'Close',
    kill: 'Kill',
    restart: 'Restart',
    freeze: 'Pause for 5 s',
    cut: 'Cut',
    heal: 'Heal',
    drop: 'Drop',
    connected: 'connected',
    isCut: 'cut',
    inFlight: 'in flight',
    sent: 'sent',
    lost: 'lost',
    delay: 'latency',
    pauseForMessages: 'Pause to list the latest messages.',
    play: 'Play',
    pause: 'Pause',
    back: 'Back to the lesson',
    sandbox: 'Your faults run on a copy of the cluster.',
    checkerOutput: 'Checker output',
    epochs: EPOCH_NAMES,
    votes: ['voted for', 'votes'],
    promises: ['promised to', 'promises'],
    networks: {
      slow: 'The network is slowed to about 60 ms per message, so that messages are visible.',
      lossy: 'The network is slowed, and loses 10 % of messages.',
      reordering: 'The network is slowed to about 45 ms per message, and reorders messages.',
    },
    note: (note) => note,
    bank: {
      coordinator: 'Coordinator:',
      read: 'Read',
      waiting: 'waiting',
      primary: 'primary',
      locked: 'locked, staged:',
      commit: 'decision: commit',
      abort: 'decision: abort',
      states: {
        idle: 'idle',
        running: 'waiting for a shard',
        decide: 'about to decide',
        resolve: 'about to resolve',
        done: 'done',
        dead: 'dead',
      },
    },
    roles: {
      up: 'up',
      starting: 'starting',
      preVote: 'pre-vote',
      leader: 'leader',
      follower: 'follower',
      candidate: 'candidate',
      learner: 'learner',
      down: 'down',
    },
    purposes: {
      election: 'election',
      replication: 'replication',
      heartbeat: 'heartbeat',
      other: 'other',
    },
    size: (hosts, shards) => `${hosts} hosts, ${shards} ${shards === 1 ? 'shard' : 'shards'}`,
    entries: (stored, committed) => `last index ${stored}, commit index ${committed}`,
    open: ['Open this cluster in the lab', ', and kill, cut and write as you like.'],
  },
  zh: {
    right: '正确。',
    wrong: '不完全对。',
    skip: '跳到这一步的结尾',
    next: '下一步',
    startAgain: '重新开始',
    lines: '起决定作用的代码，在',
    papers: '论文',
    without: '去掉规则之后',
    runWithout: '去掉规则运行',
    runWith: '保留规则运行',
    violation: '检查器发现了违规：',
    noViolation: '检查器没有发现违规。',
    keys: '个键',
    moved: '已搬动',
    promised: '已承诺',
    accepted: '已接受',
    chosen: '已选定',
    end: '接下来',
    host: '主机',
    holds: '副本数',
    leads: '领导的分片',
    hostTitle: '主机',
    link: '链路',
    message: '消息',
    shard: '分片',
    logs: '日志',
    index: '索引',
    committed: '已提交',
    uncommitted: '未提交',
    onDisk: '主机已停机',
    timer: '选举计时器',
    hint: '点击主机、链路或消息，也可用制表键和方向键。',
    inspector: '详情',
    close: '关闭',
    kill: '终止',
    restart: '重启',
    freeze: '暂停 5 秒',
    cut: '切断',
    heal: '恢复',
    drop: '丢弃',
    connected: '已连接',
    isCut: '已切断',
    inFlight: '传输中',
    sent: '已发送',
    lost: '已丢失',
    delay: '延迟',
    pauseForMessages: '暂停后可查看最近的消息。',
    play: '播放',
    pause: '暂停',
    back: '返回课程',
    sandbox: '你注入的故障只作用于集群的一份拷贝。',
    checkerOutput: '检查器的原始输出',
    epochs: { raft: '任期', paxos: '编号', synod: '纪元' },
    votes: ['投票给', '得票'],
    promises: ['承诺给', '获得的承诺'],
    networks: { slow: '为了看清消息，网络已放慢到每条消息约 60 毫秒。' },
    note: (note) => NOTES_ZH[note] ?? note,
    bank: {
      coordinator: '协调者：',
      read: '读取',
      waiting: '等待中',
      primary: '主分片',
      locked: '已加锁，暂存',
      commit: '决议：提交',
      abort: '决议：中止',
      states: {
        idle: '空闲',
        running: '等待分片响应',
        decide: '即将发送决议',
        resolve: '即将收尾',
        done: '已完成',
        dead: '已崩溃',
      },
    },
    roles: {
      up: '运行中',
      starting: '启动中',
      preVote: '预投票',
      leader: '领导者',
      follower: '跟随者',
      candidate: '候选者',
      learner: '学习者',
      down: '停机',
    },
    purposes: { election: '选举', replication: '日志条目', heartbeat: '心跳', other: '其他消息' },
    size: (hosts, shards) => `${hosts} 台主机，${shards} 个分片`,
    entries: (stored, committed) => `已存下 ${stored} 个条目，已提交 ${committed} 个`,
    open: ['在实验室中打开这个存储', '，随意终止主机、切断连接、写入数据。'],
  },
}
