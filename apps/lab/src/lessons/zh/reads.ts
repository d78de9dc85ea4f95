// The texts of the lesson on reads in Chinese, for readers who learn better in their own language.
import { groupIn, leaderIn } from '../lesson.ts'
import { answerIn, cutOff } from '../reads.ts'
import type { LabState } from '../../engine/lab.ts'
import type { LessonText } from '../translation.ts'

function said(state: LabState, start: LabState): string {
  const { host, value } = answerIn(state, start) ?? { host: '?', value: '?' }
  return value === undefined ? `主机 ${host} 没有得到答复` : `主机 ${host} 读到 x = ${value}`
}

export const readsZh: LessonText = {
  title: '一次读取可能返回什么？',
  next: '看看键怎样分散到许多主机上',
  problem: [
    '一个值在五台主机上都有副本，每台主机都可以立刻答复读取。但副本并不是时时刻刻都相同。读到旧值，就可能把最后一个座位卖出两次。',
    '如果存储表现得像只有一份副本，它就是线性一致的（linearizable）：写入一旦得到答复，之后的每次读取都返回它，或者更新的值。这一课说明这需要什么代价，以及不付代价会得到什么。',
  ],
  steps: [
    {
      title: '询问领导者',
      before: [
        '五台主机上的 x 都是 1。一台跟随者主机上的程序要读取 x 的最新值。于是这台主机把问题转给领导者，因为领导者拥有所有已提交的写入。',
      ],
      question: '领导者在答复之前要做什么？',
      answers: [
        '什么也不用做：它有最新的值。',
        '询问其他主机自己是否仍是领导者。',
        '把这个问题写入日志。',
      ],
      after: (state, start) => [
        `${said(state, start)}。在此之前，领导者 ${leaderIn(state)} 记下日志已经提交到哪里，并发送了一轮心跳，多数派确认了它。`,
        '没有这一轮，它就可能出错：其他主机也许已经选出新的领导者，并接受了更新的写入。最后一步就会出现这种情况。把每个问题都写入日志也是对的，但每次都要写所有的磁盘。',
      ],
      meaning:
        '读取记住此刻的提交位置。等到之后开始的一轮心跳得到确认，并且这个位置已经应用，它才得到答复。',
    },
    {
      title: '一台主机被隔离',
      before: [
        '现在，一个跟随者的所有连接都被切断。它还在运行，但收不到任何消息。然后另一边的客户端写入 x = 2。',
      ],
      question: '写入能完成吗？',
      answers: ['能：五台中的四台超过了多数。', '不能：有一份副本会过时。'],
      after: (state) => [
        `现在 x 是 2，客户端也知道了。主机 ${cutOff(state)} 却无从得知。如果要等待每一份副本，一根断掉的网线就会让所有写入停止。`,
      ],
      meaning: '把各台主机的日志从长到短排列，五台中的第三台就表示多数派已经到了哪里。',
    },
    {
      title: '读自己的副本',
      before: [
        '被隔离的主机上有程序读取 x。它要立刻得到答复，所以只读自己主机上的副本：这叫 local 读取。',
      ],
      question: '它会得到什么？',
      answers: ['2，最新的值。', '1，已经过时的值。', '一个错误。'],
      after: (state, start) => [
        `${said(state, start)}。这不需要任何消息，但它是错的：在提问之前，x = 2 已经完成。`,
        'local 读取很快，没有多数派也能工作。旧值无害的地方可以用它，例如商品列表。两者之间还有折中：可以限定最多落后领导者多少毫秒，也可以保证看到同一个程序之前写过和读过的一切。',
      ],
      meaning: '只要是这台主机已经应用的内容就够了。有多个投票者时，其他所有读取方式都要等待更多。',
    },
    {
      title: '要么最新，要么没有',
      before: ['同一个程序再问一次，这次它要最新的值。'],
      question: '它会得到什么？',
      answers: ['过一会儿得到 1。', '过一会儿得到 2。', '没有答复。'],
      after: (state, start) => [
        `${said(state, start)}。这台主机联系不上领导者，也不会猜测。`,
        '这个选择无法回避。网络断开时，被隔离的主机要么保持一致而沉默，要么可用而可能出错。这就是 CAP 定理的内容。',
      ],
      meaning: '这次调用的时间到了。读取没有副作用，所以程序可以直接再问一次。',
    },
    {
      title: '已经不是领导者的领导者',
      before: [
        '连接恢复了。接着，领导者的所有连接被切断。它并不知道，仍然以为自己是领导者。它那台主机上的程序要读取 x 的最新值。',
      ],
      question: '旧领导者会怎样答复？',
      answers: ['2，因为它有所有已提交的写入。', '不答复。'],
      after: (state, start) => [
        `${said(state, start)}。没有多数派确认 ${leaderIn(start)} 仍是领导者，而这是对的：现在由 ${leaderIn(state)} 领导，任期是 ${groupIn(state).epoch}，它可能已经接受了更新的写入。`,
        '所以，正是第一步的那一轮心跳让读取线性一致。租约（lease）可以省去它：只要所有时钟的快慢相差无几，一轮心跳之后的短时间内就不会选出别的领导者。',
      ],
      meaning: '读取的时间到了，而它的那一轮没有得到确认。',
    },
  ],
  whatIfs: [
    {
      question: '如果连接恢复了呢？',
      answer:
        '这台主机补齐日志，它的副本又是最新的了。这就是最终一致性：做本地读取的程序无法知道这一刻何时到来。',
    },
  ],
  ending: {
    before:
      '让领导者不经过一轮心跳就答复读取。领导者被隔离，而且时钟偏慢，没有及时退位。其他主机选出新领导者并写入 x = 2，然后有程序询问旧领导者。',
    violation: (state) => `主机 ${cutOff(state)} 允许了一次过期的读取：它没有已确认的写入 x = 2。`,
    after:
      'x = 2 已经确认，旧领导者却允许读取自己的副本，而那里 x 仍然是 1。有了这一轮心跳，无论时钟错得多厉害，它都不会答复。',
  },
}
