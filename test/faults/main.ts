/** The fault scenarios, which run real processes: `npm run faults -- NAME [ARGS]`. */
import {
  MINUTES,
  runSuite,
  type Suite,
  TENS_OF_MINUTES,
  UNDER_A_MINUTE,
} from '../../tools/scenario-runner.ts'

export const faults: Suite = {
  command: 'faults',
  directory: import.meta.dirname,
  scenarios: {
    'broken-links': {
      summary: 'Blocks the ports between three nodes in 20 ways, and requires that two of them serve',
      needs: 'Linux, root, nft',
      duration: MINUTES,
    },
    chaos: {
      summary: 'Kills, freezes, stops and wipes three brokers under load',
      duration: '5 minutes of faults',
    },
    'cluster-power-cut': {
      summary: 'Cuts the power of three brokers at once, 20 times',
      needs: 'Linux, root, a C compiler',
      duration: MINUTES,
    },
    'compose-kills': {
      summary: 'Sends a file with kafkajs to docker compose, while each node is stopped and killed',
      needs: 'Docker Compose, ports 9092 to 9094, --file FILE',
      duration: MINUTES,
    },
    'compose-restarts': {
      summary: 'Sends a file while each Compose node restarts and a fourth joins',
      needs: 'Docker Compose, ports 9092 to 9095, --file FILE',
      duration: MINUTES,
    },
    'connect-pipeline': {
      summary: 'Copies MySQL to OpenSearch and PostgreSQL, and kills workers and databases',
      needs: 'the connector servers',
      duration: TENS_OF_MINUTES,
    },
    'deploy-compose': {
      summary: 'Loses one, two and all volumes of a Compose deployment, and follows what deploy start prints',
      needs: 'Linux, root, Docker, CONNECTOR_SERVERS',
      duration: MINUTES,
    },
    'deploy-hosts': {
      summary: 'The same on three hosts, behind the HAProxy config that sluice init wrote',
      needs: 'Linux, root, HAProxy',
      duration: MINUTES,
    },
    'day-two': {
      summary: 'Follows the manual on three hosts: init, an upgrade, every deploy command and a restore',
      needs: 'Linux, root',
      duration: MINUTES,
    },
    'dead-host': {
      summary: 'Measures how long stock kafkajs waits after a host has died, with and without the remedy',
      needs: 'Linux, root',
      duration: MINUTES,
    },
    'end-to-end': {
      summary: 'Sends a file through node failures, on a fresh clone of HEAD',
      needs: 'the npm registry, --file FILE, and --mode nodes or (with Docker) --mode compose',
      duration: MINUTES,
      skipsBuild: true,
    },
    failover: {
      summary: 'Measures write gaps when one of three brokers fails',
      needs: 'Linux and root, for network faults only',
      duration: MINUTES,
    },
    'flipped-bits': { summary: 'Flips 100 bits in the segments of three running nodes', duration: MINUTES },
    'full-disk': {
      summary: "Fills a broker's disk, and frees it again",
      needs: 'Linux, and root or --limit',
      duration: UNDER_A_MINUTE,
    },
    hostile: {
      summary: 'Measures the effect of misbehaving clients on a normal one',
      needs: 'Linux',
      duration: '60 seconds for each kind of client',
    },
    hosts: {
      summary: 'Loses one of three hosts, each with two brokers',
      needs: 'Linux, root',
      duration: MINUTES,
    },
    iceberg: {
      summary: 'Three tasks fill an Iceberg table through kills, freezes, outages and a compaction',
      needs: 'Java, Maven, the connector servers, the Iceberg readers',
      duration: MINUTES,
    },
    'iceberg-commits': {
      summary: "Checks that an Iceberg table's metadata levels off over 5,000 commits",
      needs: 'the Iceberg readers',
      duration: MINUTES,
      skipsBuild: true,
    },
    'job-queue': {
      summary: 'Kills workers and brokers while a share group finishes 100,000 jobs',
      duration: MINUTES,
    },
    'kill-loop': { summary: 'Kills and restarts a loaded broker 200 times', duration: MINUTES },
    kubernetes: {
      summary: 'Runs the Helm chart on a Kubernetes of one node',
      needs: 'Debian, root, micromamba',
      duration: TENS_OF_MINUTES,
      file: '../kubernetes/run',
      skipsBuild: true,
    },
    'leader-kills': {
      summary: 'Kills 100 leaders under producers of kafkajs and of its replacement',
      duration: MINUTES,
    },
    'kafkajs-crashes': {
      summary: 'Kills, freezes and cuts off nodes under kafkajs producers and a kafkajs group',
      needs: 'Linux, root and a C compiler for power cuts and link cuts; Maven for Kafka',
      duration: TENS_OF_MINUTES,
    },
    'leader-moves': {
      summary: 'Restarts nodes and moves leaders under kafkajs producers',
      duration: TENS_OF_MINUTES,
    },
    'majority-restart': {
      summary: 'Crashes all three nodes under load, and requires that any two serve again',
      needs: 'Linux, root and a C compiler for power cuts; Python, Go or Maven for other clients or Kafka',
      duration: TENS_OF_MINUTES,
    },
    'multi-directory': {
      summary: "Fails one of a broker's two log directories",
      needs: 'Linux, root and a C compiler, or --rename',
      duration: UNDER_A_MINUTE,
    },
    'net-split': {
      summary: 'Partitions the network between three brokers',
      needs: 'Linux, root',
      duration: '15 minutes of faults',
    },
    'node-changes': { summary: 'Reassigns partitions and replaces a node under load', duration: MINUTES },
    'one-shot-producers': {
      summary: 'Sends two million one-shot idempotent producers to three nodes of 512 MiB',
      needs: 'Linux, Docker',
      duration: 'about an hour',
    },
    'power-cut': {
      summary: "Cuts the power of a broker's disk 50 times",
      needs: 'Linux, root, a C compiler',
      duration: MINUTES,
    },
    remedies: {
      summary: 'Follows the remedies of doctor, health and explain on both Compose clusters',
      needs: 'Docker Compose 2',
      duration: TENS_OF_MINUTES,
    },
    scale: { summary: 'Measures the cost of many partitions', needs: 'Linux', duration: MINUTES },
    'scale-workloads': {
      summary: 'Measures the cost of many groups, connections and keys',
      needs: 'Linux',
      duration: TENS_OF_MINUTES,
    },
    'service-soak': {
      summary:
        'Checks that heaps, descriptors and files of nodes and services level off under churn and restarts',
      needs: 'Linux',
      duration: '2 hours of load',
    },
    'shared-address': {
      summary: 'Sends, copies and reads through HAProxy while hosts die, and nodes are killed and restarted',
      needs: 'Linux, root, HAProxy',
      duration: MINUTES,
    },
    'sick-nodes': {
      summary: 'Sends a file while disks fill up and syncs hang',
      needs: 'Linux, root, a C compiler',
      duration: MINUTES,
    },
    soak: {
      summary: 'Checks that memory and file descriptors level off under mixed load',
      needs: 'Linux, and Docker for --memory-mib',
      duration: '30 minutes of load',
    },
    'steady-load': {
      summary: 'Checks that load alone causes no ISR shrink and no election',
      duration: '10 minutes of load',
    },
    streams: {
      summary: 'Kills and pauses Streams instances, and deletes their state',
      duration: MINUTES,
      file: '../streams/faults/processes.ts',
    },
    transfers: { summary: 'Kills nodes and the exactly-once example in turn', duration: MINUTES },
    tunnel: {
      summary:
        'Sends, copies and reads through one port of ssh -L, beside another cluster at the advertised addresses',
      needs: 'Linux, root, sshd',
      duration: MINUTES,
    },
  },
}

if (import.meta.main) runSuite(faults)
