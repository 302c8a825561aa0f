/** The findings of doctor about configs and topics. */
import { updateFeatures } from '../../../src/client/admin/cluster/features.ts'
import type { Case } from '../follow.ts'
import { NODES } from '../stage.ts'

/** Node 2 starts with one wrong config. The remedy says to remove it. */
function removal(covers: string, name: string, value: string, finding: RegExp, remedy: RegExp): Case {
  return {
    covers: [covers],
    batch: 'removals',
    cause: (stage) => stage.configure([2], { [name]: value }),
    report: 'doctor',
    finding,
    remedy,
    follow: (stage) => stage.configure([2], { [name]: null }),
  }
}

/** The remedy has commands for each topic that the finding names. */
function weakTopic(covers: string, flags: string, finding: RegExp): Case {
  return {
    covers: [covers],
    async cause(stage) {
      await stage.createTopic(flags)
      await stage.write(3)
    },
    report: 'doctor',
    finding,
    remedy: /^For each: (.*)$/,
    async follow(stage, [commands]) {
      for (const command of commands.split(' && ')) await stage.run(command.replace('TOPIC', stage.topic))
    },
  }
}

export const doctorConfigCases: Record<string, Case> = {
  'an unknown config': removal(
    "'config', warning",
    'log.retension.ms',
    '1',
    /retension.ms is unknown/,
    /remove it/,
  ),
  'a default of one replica': removal(
    'follows the size',
    'default.replication.factor',
    '1',
    /factor is 1/,
    /^Remove it/,
  ),
  'unclean elections by default': removal(
    'enable is true',
    'unclean.leader.election.enable',
    'true',
    /enable is true/,
    /^Remove it/,
  ),
  'no syncs by default': removal(
    'Remove log.flush',
    'log.flush.interval.ms',
    '1000',
    /Records are acknowledged/,
    /^Remove .*log.flush.interval.ms/,
  ),
  'an allowed downgrade of security': removal(
    'Remove security.downgrade',
    'security.downgrade.enable',
    'true',
    /would start even/,
    /^Remove security.downgrade.enable/,
  ),
  'a min ISR of 1 for transactions': removal(
    'is 1, so one',
    'transaction.state.log.min.isr',
    '1',
    /min.isr is 1/,
    /^Remove it/,
  ),
  'a min ISR of 1 by default': {
    covers: ['is 1, so one'],
    cause: (stage) => stage.run("sluice config alter '' -t broker --set min.insync.replicas=1"),
    report: 'doctor',
    finding: /min.insync.replicas is 1/,
    remedy: /: (sluice .*)$/,
    follow: (stage, [command]) => stage.run(command),
  },
  'data in /tmp': {
    covers: ['may delete the files'],
    async cause(stage) {
      await stage.createTopic()
      await stage.write(3)
      await stage.moveData(2, '/tmp/kafka-logs')
    },
    report: 'doctor',
    finding: /may delete the files/,
    remedy: /move the directory .* such as (\S+), and change log.dirs/,
    follow: (stage, [path]) => stage.moveData(2, path),
  },
  'no metrics': {
    covers: ['Metrics and health'],
    // The image serves them by default.
    on: ['simulated'],
    cause: async () => {},
    report: 'doctor',
    finding: /Metrics and health/,
    remedy: /^Set (\S+),/,
    follow: (stage, [name]) => stage.configure(NODES, { [name]: ':9644' }),
  },
  'a feature level that is not finalized': {
    covers: ['newer levels'],
    cause: (stage) =>
      stage.settled(
        updateFeatures(stage.connect(), [{ name: 'share.version', level: 0, allowDowngrade: true }]),
      ),
    report: 'doctor',
    finding: /newer levels/,
    remedy: /run: (.*)$/,
    follow: (stage, [command]) => stage.run(command),
  },

  'one replica': weakTopic('loses the only replica', '-r 1', /only replica/),
  'two replicas': weakTopic('only two replicas', '-r 2', /only two replicas/),
  'a min ISR of 1': weakTopic('One replica alone', '-c min.insync.replicas=1', /One replica alone/),
  'a min ISR of 1 with two replicas': weakTopic(
    'One replica alone',
    '-r 2 -c min.insync.replicas=1',
    /One replica alone/,
  ),
  'a min ISR of 3': weakTopic('stop whenever', '-c min.insync.replicas=3', /stop whenever/),
  'a min ISR of 2 with two replicas': weakTopic('stop whenever', '-r 2', /stop whenever/),
  'unclean elections': weakTopic(
    'An unclean election',
    '-c unclean.leader.election.enable=true',
    /An unclean/,
  ),
  'no syncs': weakTopic('Records of', '-c flush.ms=1s', /Records of/),
}
