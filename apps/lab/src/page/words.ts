// The page's own words around a lesson, in the languages that lessons are written in.
import type { Role } from '@quorate/core'
import type { Purpose } from '../engine/traffic.ts'

/** The languages of the lessons. */
export type Language = 'en' | 'zh'

/** The words of a page in one language. */
export interface Words {
  readonly right: string
  readonly wrong: string
  readonly skip: string
  readonly next: string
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
  readonly roles: Readonly<Record<Role | 'down', string>>
  readonly purposes: Readonly<Record<Purpose, string>>
  readonly size: (hosts: number, shards: number) => string
  readonly entries: (stored: number, committed: number) => string
  /** The text of the link to the lab, and what follows it. */
  readonly open: readonly [string, string]
}

export const WORDS: Readonly<Record<Language, Words>> = {
  en: {
    right: 'Right.',
    wrong: 'Not quite.',
    skip: 'Skip to the end of this step',
    next: 'Next step',
    lines: 'The lines that decide, in',
    papers: 'The papers',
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
    end: 'What next',
    host: 'host',
    holds: 'holds',
    leads: 'leads',
    roles: {
      leader: 'leader',
      follower: 'follower',
      candidate: 'candidate',
      learner: 'learner',
      down: 'down',
    },
    purposes: {
      election: 'elections',
      replication: 'log entries',
      heartbeat: 'heartbeats',
      other: 'other messages',
    },
    size: (hosts, shards) => `${hosts} hosts, ${shards} shards`,
    entries: (stored, committed) => `${stored} entries stored, ${committed} committed`,
    open: ['Open this very store in the lab', ', and kill, cut and write as you like.'],
  },
  zh: {
    right: '正确。',
    wrong: '不完全对。',
    skip: '跳到这一步的结尾',
    next: '下一步',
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
    roles: {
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
