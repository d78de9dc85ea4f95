// The texts of the lesson on transactions across two shards, in Chinese.
import type { BankState } from '../../engine/bank.ts'
import { balancesOf, totalOf } from '../transactions.ts'
import type { LessonText } from '../translation.ts'

export const transactionsZh: LessonText<BankState> = {
  title: '跨两个分片的事务',
  next: '到实验室里搭建集群并注入故障',
  problem: [
    '账户 ann 和 zoe 各有 100。它们位于不同的分片，每个分片有自己的 Raft 日志。一次转账必须同时修改两个账户，或者都不修改，但没有哪个日志条目能同时作用于两个分片。',
    '解决办法是两阶段提交。这里的协调者是调用 transact 的客户端；通常由一台主机代为协调。两者都随时可能崩溃。',
  ],
  steps: [
    {
      title: '准备：暂存并加锁',
      before: [
        '协调者要从 ann 转 30 给 zoe。它选分片 0 作为主分片，由主分片记录决议。它先向分片 1 发送准备（prepare）请求。',
      ],
      question: '分片 1 怎样处理“给 zoe 加 30”？',
      answers: ['直接写入 130，必要时再撤销。', '暂存 130，并锁住这个键。'],
      after: (state) => [
        `余额没有变化：${balancesOf(state)}。分片 1 承诺自己能够提交，锁保证这个承诺一直有效。`,
        '准备是一个经过复制的日志条目，所以即使分片的领导者故障，锁和暂存值也不会丢失。',
      ],
      meaning: '`prepared` 包含锁、暂存的写入和主分片的编号。',
    },
    {
      title: '决议：提交点',
      before: [
        '协调者现在向主分片发送决议（decide）请求。之后它会向分片 1 发送收尾（resolve）请求，让它应用暂存值并释放锁。',
      ],
      question: '事务在什么时候提交？',
      answers: ['决议条目在分片 0 提交时。', '协调者收到响应时。', '两个分片都有了新余额时。'],
      after: (state) => [
        '同一个日志条目检查了 ann 至少有 30，扣除 30，并记录了决议。结果从此不再改变。',
        `此刻存储的余额之和是 ${totalOf(state)}。线性一致的读取看不到这个状态，因为 zoe 仍被锁住。`,
      ],
      meaning: '写入和决议记录来自同一个条目，所以一个副本要么两者都有，要么都没有。',
    },
    {
      title: '协调者在决议之后崩溃',
      before: ['协调者还没发出收尾请求就被终止了。另一个客户端读取 zoe。'],
      question: '这次读取返回什么？',
      answers: ['立即返回 100。', '协调者重启之前不会返回。', '稍等片刻后返回 130。'],
      after: (state) => [
        `因为有读取在等待这把锁，分片 1 的领导者向主分片询问事务的结果。主分片回答说事务已经提交。于是分片 1 也提交，读取返回了 ${state.read}。`,
        '经典的两阶段提交会在这里阻塞，因为只有协调者知道决议。而这里的决议有多个副本。',
      ],
      meaning: '持有锁的分片应用主分片返回的 `outcome`。',
    },
    {
      title: '协调者在决议之前崩溃',
      before: [
        '一个新的客户端再转 30。它在准备之后、发出决议请求之前被终止。在分片 1 看来，这和第 3 步完全一样。',
      ],
      question: '第二次转账会怎样？',
      answers: ['提交，因为分片 1 已经准备好了。', '中止，锁被释放。'],
      after: (state) => [
        `一秒之后，分片 1 请求主分片中止事务，这就是条目“try abort”。主分片没有决议，于是记录了中止。分片 1 丢弃了暂存值：${balancesOf(state)}。`,
        '条目“forget”删除已经没有分片需要的决议记录。',
      ],
      meaning: '决议和中止经过同一份日志，先到者生效。如果没有 `decision`，后面几行就记录中止。',
    },
  ],
  whatIfs: [
    {
      question: '如果协调者只是很慢呢？',
      answer:
        '分片无法区分缓慢和崩溃，所以中止了事务。主分片拒绝迟到的决议请求，客户端从准备开始重试。钱恰好转了一次。',
    },
    {
      question: '如果协调者和主分片的领导者同时崩溃呢？',
      answer:
        '另外两台主机选出新的领导者，它的日志中有决议条目。转账仍然提交，只是 zoe 要锁到选举结束之后。',
    },
  ],
  ending: {
    before:
      '让持有锁的分片超时后自行中止，不再询问主分片。和第 3 步一样，协调者在决议之后崩溃，但没有人读取 zoe。',
    violation: (state) => `转账只完成了一半：${balancesOf(state)}。`,
    after:
      '分片 0 提交了，分片 1 却中止了，30 就此消失。已准备的分片不能自行决定：超时并不能说明事务的结果。',
  },
}
