/** The commands that the active controller executes for other nodes. Only these can be forwarded. */

import { reportLoadCommand } from '../controller/broker-side/load-reporter.ts'
import { reportWorkCommand } from '../controller/broker-side/work-reporter.ts'
import { alterPartitionCommand } from '../controller/commands/alter-partition-command.ts'
import {
  allocateProducerIdsCommand,
  assignReplicasToDirsCommand,
  brokerHeartbeatCommand,
  brokerRegistrationCommand,
} from '../controller/commands/broker-lifecycle-commands.ts'
import { type ControllerCommand, untyped } from '../controller/commands/command.ts'
import { completeReassignmentCommand } from '../controller/commands/complete-reassignment-command.ts'
import {
  updateBackupCommand,
  updateBucketCommand,
  updateTiersCommand,
} from '../controller/commands/object-store-commands.ts'
import { alterConfigsCommand } from './alter-configs.ts'
import { alterPartitionReassignmentsCommand } from './alter-partition-reassignments.ts'
import { balanceCommand } from './balance.ts'
import { createPartitionsCommand } from './create-partitions.ts'
import { createTopicsCommand } from './create-topics.ts'
import { deleteTopicsCommand } from './delete-topics.ts'
import { describeHealthCommand } from './describe-health.ts'
import { describeQuorumCommand } from './describe-quorum.ts'
import { electLeadersCommand } from './elect-leaders.ts'
import { incrementalAlterConfigsCommand } from './incremental-alter-configs.ts'
import { addRaftVoterCommand, removeRaftVoterCommand, updateRaftVoterCommand } from './raft-voters.ts'
import { reserveRestartCommand } from './reserve-restart.ts'
import { aclCommands } from './security/acls.ts'
import { quotaCommands } from './security/client-quotas.ts'
import { tokenCommands } from './security/delegation-tokens.ts'
import { scramCommands } from './security/scram-credentials.ts'
import { unregisterBrokerCommand } from './unregister-broker.ts'
import { updateFeaturesCommand } from './update-features.ts'

export const controllerCommands: readonly ControllerCommand[] = [
  untyped(createTopicsCommand),
  untyped(deleteTopicsCommand),
  untyped(createPartitionsCommand),
  untyped(alterConfigsCommand),
  untyped(incrementalAlterConfigsCommand),
  untyped(electLeadersCommand),
  untyped(alterPartitionReassignmentsCommand),
  untyped(completeReassignmentCommand),
  untyped(unregisterBrokerCommand),
  untyped(updateFeaturesCommand),
  untyped(describeQuorumCommand),
  untyped(addRaftVoterCommand),
  untyped(removeRaftVoterCommand),
  untyped(updateRaftVoterCommand),
  untyped(alterPartitionCommand),
  untyped(brokerRegistrationCommand),
  untyped(brokerHeartbeatCommand),
  untyped(allocateProducerIdsCommand),
  untyped(assignReplicasToDirsCommand),
  untyped(describeHealthCommand),
  untyped(reportLoadCommand),
  untyped(reportWorkCommand),
  untyped(balanceCommand),
  untyped(reserveRestartCommand),
  untyped(updateBackupCommand),
  untyped(updateTiersCommand),
  untyped(updateBucketCommand),
  ...scramCommands,
  ...tokenCommands,
  ...aclCommands,
  ...quotaCommands,
]
