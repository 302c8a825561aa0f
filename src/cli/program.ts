/**
 * Assembles the `sluice` commands.
 *
 * Results go to standard output, and progress and errors to standard error. A failed command has a non-zero
 * exit code.
 */

import { Command } from 'commander'
import type { Terminal } from '../runtime/terminal.ts'
import { registerAclCommands } from './acl.ts'
import { addClusterCommands } from './cluster.ts'
import { addConfigCommands } from './config.ts'
import { addConsumeCommand } from './consume.ts'
import { type CliContext, type CliWorld, fail } from './context.ts'
import { addGroupCommands } from './group.ts'
import { addLogCommands } from './log-dump.ts'
import { addNodeCommands } from './node.ts'
import { addPartitionCommands } from './partition.ts'
import { addProduceCommand } from './produce.ts'
import { addQuotaCommands } from './quota.ts'
import { addRecoverCommand, type Recover } from './recover.ts'
import { addSecurityCommands, type SecurityHost } from './security/security.ts'
import { addStartCommand, type StartOptions } from './start.ts'
import { addTopicCommands } from './topic.ts'
import { addTransactionCommands } from './transaction.ts'
import { addUserCommands } from './user.ts'
import { addWireCommands } from './wire.ts'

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
