/** Nodes that run under systemd, on hosts that the operator reaches with ssh. */
import { PLAIN_HOST } from '../cluster/restart/plan.ts'
import { INSTALLED_DIRECTORY } from '../security/cluster-layout.ts'
import { nodeClientProperties } from '../security/templates.ts'
import { type DeployedNode, type Deployment, VOTERS } from './deployment.ts'
import { emptyingScript, type Machines, type MachineTools, runScript } from './machines.ts'
import { DATA_DIRECTORY, dataDirectoriesOf } from './systemd.ts'

const INSTALLED_CONFIG = `${INSTALLED_DIRECTORY}/server.properties`
const ENVIRONMENT_FILE = `${INSTALLED_DIRECTORY}/environment`
const LOG_LINES = 3

/** On hosts, a deployment has only nodes. */
const NOTHING_BESIDE_NODES = {
  check: async () => {},
  startStore: async () => {},
  startApplications: async () => {},
  stopApplications: async () => {},
  resetServices: async () => {},
  restartServices: async () => {},
  locateStore: async (endpoint: string) => endpoint,
}

function dataOf(node: DeployedNode): string[] {
  const directories = dataDirectoriesOf(node.configs)
  const unfit = directories.find((path) => !/^\/+[^/.]/.test(path) || path.includes('/..'))
  if (unfit !== undefined)
    throw new Error(
      `node ${node.id} has the log directory ${unfit}; write an absolute path in its server.properties`,
    )
  return directories
}

/** The operator may have changed the config on the host. Then the directory's copy names the wrong place, or the wrong node. */
function sameDataCheck(deployment: Deployment, node: DeployedNode, quote: MachineTools['quote']): string {
  const keys = '^(node\\.id|log\\.dirs?|metadata\\.log\\.dir) *='
  const lines = deployment.readText(`${node.directory}/server.properties`).split('\n')
  const own = lines.filter((line) => new RegExp(keys).test(line)).join('\n')
  const problem = `${INSTALLED_CONFIG} has another node.id or log.dirs than the copy in the deployment.`
  return `if [ ${quote(own)} != "$(grep -E ${quote(keys)} ${INSTALLED_CONFIG})" ]; then echo ${quote(problem)} >&2; exit 1; fi`
}

/** Continues as the unit would: with its variables, its user and its umask. */
const AS_SERVICE = [
  `if [ -e ${ENVIRONMENT_FILE} ]; then while IFS= read -r line <&3 || [ -n "$line" ]; do case $line in [A-Za-z_]*=*)`,
  `value=\${line#*=}; value=\${value#[\\"\\']}; export "\${line%%=*}=\${value%[\\"\\']}" ;; esac; done 3<${ENVIRONMENT_FILE}; fi;`,
  `cd /; umask 077; HOME=${DATA_DIRECTORY} exec setpriv --reuid sluice --regid sluice --init-groups sh -es`,
].join(' ')

/** `ssh` is a command that runs its arguments as root on `{host}`, through a shell there. */
export function sshHosts(deployment: Deployment, tools: MachineTools, ssh: string): Machines {
  const { run, quote } = tools
  if (!ssh.includes('{host}')) throw new Error('--ssh needs {host}, as in "ssh root@{host}"')
  const remote = ({ id, host }: DeployedNode, script: string): string => {
    if (!PLAIN_HOST.test(host))
      throw new Error(`node ${id} has the host ${JSON.stringify(host)}, which is no name or address`)
    // Red Hat's sudo does not search that directory.
    return `${ssh.replaceAll('{host}', host)} sh -ec ${quote(quote(`PATH=$PATH:/usr/local/bin; ${script}`))}`
  }
  const install = (node: DeployedNode, starts: boolean): Promise<void> => {
    deployment.addInstallFiles(node)
    const unpack = 'd=$(mktemp -d); trap "rm -rf $d" EXIT; mkdir $d/node; tar -xof - -C $d/node'
    // The script of every release starts the node in this line.
    const edit = starts ? '' : `sed -i '/^systemctl enable --now/d' $d/node/install.sh; `
    return run(
      `tar -chf - -C ${quote(node.directory)} . | ${remote(node, `${unpack}; ${edit}sh $d/node/install.sh`)}`,
    )
  }
  const ownDirectory = (path: string): string => `install -d -m 700 -o sluice ${quote(path)}`

  return {
    ...NOTHING_BESIDE_NODES,
    async startNodes(nodes) {
      // A host that is away must not keep the others from starting.
      const failures: unknown[] = []
      for (const node of nodes) await install(node, true).catch((error: unknown) => failures.push(error))
      if (failures.length > 0) throw failures[0]
    },
    async showLogs() {
      const script = `journalctl --unit sluice --lines ${LOG_LINES} --no-pager || true`
      for (const node of deployment.nodes()) await run(remote(node, script))
      return true
    },
    prepare: (node) => install(node, false),
    runBeside(node, action, script) {
      // A new disk belongs to root.
      const claims = dataOf(node).map(
        (path) => `[ -e ${quote(`${path}/meta.properties`)} ] || ${ownDirectory(path)}`,
      )
      const shell = remote(node, [sameDataCheck(deployment, node, quote), ...claims, AS_SERVICE].join('; '))
      return runScript(tools, shell, dataOf(node), script, `${action} failed on node ${node.id}`)
    },
    define: (node) => deployment.addInstallFiles(node),
    start: (node) => install(node, true),
    stop: (node) => run(remote(node, `if [ -e ${INSTALLED_CONFIG} ]; then systemctl stop sluice; fi`)),
    disable: (node) => run(remote(node, 'systemctl disable --now sluice')),
    forget() {},
    saveVoters(node, voters) {
      if (!/^[\w@:.,[\]%-]+$/.test(voters)) throw new Error(`${VOTERS} has unexpected characters`)
      const edit = `s/^${VOTERS} *=.*/${VOTERS}=${voters}/`
      return run(
        remote(
          node,
          `sed -i ${quote(edit)} ${INSTALLED_CONFIG}; grep -qF ${quote(voters)} ${INSTALLED_CONFIG}`,
        ),
      )
    },
    describeData: (node) => `${dataOf(node).join(' and ')} on ${node.host}`,
    emptyData(node) {
      const script = [
        `if [ ! -e ${INSTALLED_CONFIG} ]; then exit 0; fi`,
        sameDataCheck(deployment, node, quote),
        ...dataOf(node).flatMap((path) => [emptyingScript(path, quote), ownDirectory(path)]),
      ]
      return run(remote(node, script.join('; ')))
    },
    runAsNode(node, script, inputFile) {
      const lines = nodeClientProperties(node.configs).trim().split('\n').slice(1).map(quote).join(' ')
      const login = `c=$(mktemp); trap "rm -f $c" EXIT; printf "%s\\n" ${lines} >$c; export SLUICE_COMMAND_CONFIG=$c`
      return run(`${remote(node, `${login}; ${script}`)} < ${quote(inputFile)}`)
    },
  }
}
