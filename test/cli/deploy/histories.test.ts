/** `replace-disk` where two histories meet. The ISRs of one history say nothing about the records of the other. */
import { writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { runProgram } from '../../../src/cli/program.ts'
import { readHostFile } from '../../../src/runtime/node/files/host-files.ts'
import { nodePrivateFiles } from '../../../src/runtime/node/files/private-files.ts'
import { quote } from '../../../src/runtime/node/process/invocation.ts'
import { operatorOf } from '../../broker/backup/support/operator.ts'
import { send, startShop } from '../../broker/backup/support/shop.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { capturingTerminal } from '../simulated-terminal.ts'
import { offline } from './support.ts'

const CONFLICT = 'The data on node 1 has another history'

async function startDeployment() {
  const directory = testDirectory()
  await offline(`init ${directory} --compose`)
  writeFileSync(`${directory}/admin.properties`, 'bootstrap.servers=node-1:9092,node-2:9092,node-3:9092\n')
  const shop = await startShop({ nodes: 3 })
  await shop.simulation.pass(1_000)
  await send(shop, 'orders', ['newer'])

  const changes: string[] = []
  const hooks = { onStop: async () => {} }
  const run = async (line: string) => {
    const [, verb, id] = /docker compose (\w+)(?:.* sluice-(\d))?/.exec(line)
    if (verb !== 'ps') changes.push(`${verb} ${id}`)
    if (verb === 'stop') await hooks.onStop()
    return null
  }
  let commandCount = 0
  const replaceDisk = async (words: string) => {
    const { terminal, result } = capturingTerminal(
      `deploy replace-disk ${words} --dir ${directory} --timeout 30s`,
      {},
    )
    const world = { ...shop.simulation.client(`deploy-${commandCount++}`).world, readFile: readHostFile }
    const shellCommand = (rest: readonly string[]) => ['sluice', ...rest].map(quote).join(' ')
    const security = { files: nodePrivateFiles, quote, shellCommand }
    await shop.run(runProgram({ terminal, world, security, shell: { run, shellCommand } }))
    return result()
  }
  return Object.assign(shop, { operator: operatorOf(shop), changes, hooks, replaceDisk })
}

/** Node 1 has a history of its own, has met the others, and has exited. */
async function startConflict() {
  const shop = await startDeployment()
  await shop.operator.recover(1)
  shop.operator.start(1)
  await shop.until(() => !shop.simulation.node(1).isRunning)
  await shop.simulation.pass(15_000)
  return shop
}

it('empties no disk on either side of a conflict', async () => {
  using shop = await startConflict()
  for (const id of ['1', '2']) {
    const { exitCode, errors } = await shop.replaceDisk(id)
    expect({ exitCode, changes: shop.changes }).toEqual({ exitCode: 1, changes: [] })
    expect(errors).toContain(`node ${id} may hold records that the others lack`)
    expect(errors).toContain(CONFLICT)
  }
})

it('says what --accept-loss would give up', async () => {
  using shop = await startConflict()
  const { exitCode, errors } = await shop.replaceDisk('1 --accept-loss --dry-run')
  expect({ exitCode, changes: shop.changes }).toEqual({ exitCode: 0, changes: [] })
  expect(errors).toContain('records that only node 1 holds are lost')
  expect(errors).toContain(CONFLICT)
})

it('deletes nothing if the conflict shows only after the first look', async () => {
  using shop = await startDeployment()
  await shop.operator.recover(1)
  await shop.simulation.pass(15_000)
  // Docker or systemd restarts the node while the operator reads the question.
  shop.hooks.onStop = async () => {
    shop.operator.start(1)
    await shop.cluster.pause(5_000)
    shop.simulation.node(1).kill()
  }

  const { exitCode, errors } = await shop.replaceDisk('1 --execute')
  expect({ exitCode, changes: shop.changes }).toEqual({ exitCode: 1, changes: ['stop 1'] })
  expect(errors).toContain(CONFLICT)
  expect(errors).toContain('Node 1 still has its data')
})
