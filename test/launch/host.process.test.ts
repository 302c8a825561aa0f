/** `sluice start --brokers` with real processes: a single node grows, loses a broker and its supervisor, and shrinks again. */
import { readFileSync } from 'node:fs'
import { expect, it, onTestFinished, vi } from 'vitest'
import { freePortWith } from '../cluster/support/free-port.ts'
import { tryExecuteSync } from '../support/processes.ts'
import { sluiceCommand, spawnSluice } from '../support/sluice.ts'
import { testDirectory } from '../support/test-directory.ts'

const WAIT = { timeout: 60_000, interval: 50 }

function start(flags: readonly string[]) {
  const { child, printed, kill } = spawnSluice(['start', ...flags])
  onTestFinished(() => void child.kill('SIGKILL'))
  return {
    child,
    printed: (pattern: RegExp) => printed(pattern, WAIT.timeout),
    // The brokers inherit standard error, so this also waits for them.
    end: async (signal: NodeJS.Signals) => (await kill(signal)).code,
  }
}

function childPids(pid: number): string[] {
  return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []
}

function brokerPid(supervisorPid: number, id: number): number {
  return Number(
    childPids(supervisorPid).find((pid) =>
      readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(`node.id=${id}`),
    ),
  )
}

it.runIf(process.platform === 'linux')(
  'keeps every record while the number of brokers changes',
  { timeout: 240_000 },
  async () => {
    const directory = testDirectory()
    const port = await freePortWith([0, 1, 2, 1000])
    const flags = [
      '--listen',
      String(port),
      '--data-dir',
      directory,
      '--set',
      'offsets.topic.num.partitions=2',
    ]
    const cli = (line: string, input = '') =>
      tryExecuteSync(sluiceCommand(line, `127.0.0.1:${port}`), { input })
    const nodes = () => JSON.parse(cli('cluster health -o json').stdout).nodes
    const values = Array.from({ length: 60 }, (_, index) => `value ${index}`)
    const read = (topic: string) => cli(`consume ${topic} --from-beginning`).stdout.trim().split('\n').sort()

    const single = start(flags)
    await single.printed(/point any Kafka client/)
    expect(cli('produce old', 'kept\n').code).toBe(0)
    expect(await single.end('SIGTERM')).toBe(0)

    const grown = start([...flags, '--brokers', '3'])
    await grown.printed(/point any Kafka client/)
    expect(nodes()).toMatchObject(
      [1, 1001, 2001].map((nodeId) => ({ nodeId, hostId: 'host-1', isVoter: nodeId === 1, isUp: true })),
    )
    expect(cli('topic create copies --replication-factor 2').stderr).toContain('run on 1 host(s)')
    expect(cli('topic create spread --partitions 6').code).toBe(0)
    for (const partition of [0, 1, 2])
      expect(
        cli(
          `produce spread --partition ${partition}`,
          values.filter((_, index) => index % 3 === partition).join('\n'),
        ).code,
      ).toBe(0)

    process.kill(brokerPid(grown.child.pid, 1001), 'SIGKILL')
    await grown.printed(/broker 1001 exited \(SIGKILL\).*broker 1001 listening/s)
    await grown.end('SIGKILL')

    const again = start(flags)
    await again.printed(/broker 2001 listening.*point any Kafka client/s)
    expect(cli('cluster health').stdout).toMatch(/^host-1 +2001 +broker +up/m)
    expect(await again.end('SIGTERM')).toBe(0)

    const shrunk = start([...flags, '--brokers', '1'])
    await shrunk.printed(/removed broker 1001/)
    expect(await shrunk.end('SIGTERM')).toBe(0)

    const last = start(flags)
    await last.printed(/^listening on/m)
    expect(nodes()).toMatchObject([{ nodeId: 1, hostId: null, isUp: true }])
    expect(read('spread')).toEqual(values.toSorted())
    expect(read('old')).toEqual(['kept'])
    expect(await last.end('SIGTERM')).toBe(0)

    // Broker 1001 returns with the directory that it had when it was removed.
    const regrown = start([...flags, '--brokers', '2'])
    await regrown.printed(/point any Kafka client/)
    await expect.poll(nodes, { timeout: 60_000 }).toMatchObject([{}, { nodeId: 1001, isCordoned: false }])
    expect(await regrown.end('SIGTERM')).toBe(0)
  },
)

it.runIf(process.platform === 'linux')(
  'answers the health checks for all brokers of the host',
  { timeout: 240_000 },
  async () => {
    const directory = testDirectory()
    const port = await freePortWith([0, 1, 2, 3, 1000])
    const flags = [
      ...['--listen', String(port), '--data-dir', directory, '--brokers', '2'],
      ...['--set', `observability.listener=127.0.0.1:${port + 2}`],
    ]
    const check = async (path: string) => {
      const response = await fetch(`http://127.0.0.1:${port + 2}/${path}`, {
        headers: { connection: 'close' },
      })
      return `${response.status} ${await response.text()}`
    }
    const untilInSync = () => expect.poll(() => check('health/in-sync'), WAIT).toBe('200 ok\n')

    // The second start follows a crash, so the metadata still shows the second broker as running.
    for (const isLast of [false, true]) {
      const host = start(flags)
      const second = await vi.waitUntil(() => brokerPid(host.child.pid, 1001), { ...WAIT, interval: 5 })
      process.kill(second, 'SIGSTOP')
      try {
        for (const path of ['readyz', 'health/serving', 'health/in-sync', 'health/safe-to-restart'])
          expect(await check(path)).toBe('503 broker 1001: not ready\n')
      } finally {
        process.kill(second, 'SIGCONT')
      }
      await untilInSync()
      await host.printed(/point any Kafka client/)

      const first = Number(childPids(host.child.pid).find((pid) => Number(pid) !== second))
      process.kill(first, 'SIGKILL')
      if (isLast) {
        // The supervisor restarts the first broker alone, and the second keeps its registration.
        await host.printed(/broker 1 exited \(SIGKILL\).*broker 1 listening/s)
        await untilInSync()
      } else process.kill(second, 'SIGKILL')
      await host.end('SIGKILL')
    }
  },
)
