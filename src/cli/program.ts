/**
 * Assembles the `sluice` commands.
 *
 * Results go to standard output, and progress and errors to standard error. A failed command has a non-zero
 * exit code.
 */

import { Command } from 'commander'
import type { Terminal } from '../runtime/terminal.ts'
import { registerAclCommands } from './access/acl.ts'
import { addQuotaCommands } from './access/quota.ts'
import { addUserCommands } from './access/user.ts'
import { addClusterCommands } from './cluster/cluster.ts'
import { addConfigCommands } from './cluster/config.ts'
import { addNodeCommands } from './cluster/node.ts'
import { addRecoverCommand, type Recover } from './cluster/recover.ts'
import { type CliContext, type CliWorld, fail } from './context.ts'
import { addExplainCommands } from './explain/explain.ts'
import { addGroupCommands } from './groups/group.ts'
import { addTransactionCommands } from './groups/transaction.ts'
import { addLogCommands } from './inspect/log-dump.ts'
import { addWireCommands } from './inspect/wire.ts'
import { addConsumeCommand } from './records/consume.ts'
import { addProduceCommand } from './records/produce.ts'
import { addSecurityCommands, type SecurityHost } from './security/security.ts'
import { addStartCommand, type StartOptions } from './start.ts'
import { addPartitionCommands } from './topics/partition.ts'
import { addTopicCommands } from './topics/topic.ts'

export type StartBroker = (options: StartOptions) => Promise<void>

export async function runProgram(
  terminal: Terminal,
  world: CliWorld,
  startBroker: StartBroker,
  recover: Recover,
  securityHost: SecurityHost,
): Promise<void> {
  const context: CliContext = { terminal, world }
  const program = new Command('sluice')
    .description('a Kafka-compatible broker')
    .showHelpAfterError('(run sluice --help for usage)')
    .configureOutput({
      writeOut: (text) => void terminal.write(text),
      writeErr: (text) => terminal.writeError(text),
    })
  addStartCommand(program, startBroker)
  addTopicCommands(program, context)
  addProduceCommand(program, context)
  addConsumeCommand(program, context)
  addGroupCommands(program, context)
  addTransactionCommands(program, context)
  addConfigCommands(program, context)
  addUserCommands(program, context)
  addQuotaCommands(program, context)
  registerAclCommands(program, context)
  addClusterCommands(program, context)
  addPartitionCommands(program, context)
  addExplainCommands(program, context)
  addNodeCommands(program, context)
  addRecoverCommand(program, context, recover)
  addSecurityCommands(program, context, securityHost)
  addLogCommands(program, context)
  addWireCommands(program, context)
  try {
    await program.parseAsync([...terminal.arguments], { from: 'user' })
  } catch (error) {
    fail(terminal, error)
  }
}
