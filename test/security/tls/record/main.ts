/**
 * Writes test/golden/tls.json.gz: stores from keytool and openssl, and names as Java and Kafka compute them.
 *
 * Usage: node test/security/tls/record/main.ts KAFKA_CLASSPATH
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { executeForBytes, executeSync } from '../../../support/processes.ts'

/** Every key store holds CN=node, issued by CN=intermediate under CN=root. */
const STORES = `
ec='-newkey ec -pkeyopt ec_paramgen_curve:prime256v1'
new() { name=$1; subject=$2; shift 2; openssl req -x509 -nodes -days 36500 -subj /CN=$subject -keyout $name.key -out $name.crt "$@"; }
new root root -newkey rsa:2048
new intermediate intermediate $ec -CA root.crt -CAkey root.key
issued='-CA intermediate.crt -CAkey intermediate.key -addext basicConstraints=CA:false'
new rsa node -newkey rsa:2048 $issued
new ec node $ec $issued
cat intermediate.crt root.crt > chain.crt
for key in rsa ec; do
  p12="openssl pkcs12 -export -inkey $key.key -in $key.crt -certfile chain.crt"
  $p12 -passout pass:store-secret -out key-$key-openssl.p12
  $p12 -passout pass:store-secret -legacy -out key-$key-legacy.p12
  $p12 -passout pass:store-secret -certpbe PBE-SHA1-3DES -keypbe PBE-SHA1-3DES -macalg sha512 -out key-$key-3des.p12
  $p12 -passout pass:größe -out key-$key-umlaut.p12
  $p12 -passout pass: -legacy -out key-$key-legacy-open.p12
  $p12 -passout pass: -out key-$key-open.p12
  copy="keytool -importkeystore -srckeystore key-$key-openssl.p12 -srcstorepass store-secret -deststorepass store-secret -srcalias 1"
  $copy -deststoretype PKCS12 -destkeystore key-$key-keytool.p12
  $copy -deststoretype JKS -destkeystore key-$key-keytool.jks
  $copy -deststoretype JKS -destkeystore key-$key-locked.jks -destkeypass key-secret
  cat root.crt $key.crt intermediate.crt $key.key > key-$key-unordered.pem
  { openssl pkcs8 -topk8 -in $key.key -passout pass:key-secret; cat $key.crt chain.crt; } > key-$key-locked.pem
  { openssl $key -in $key.key -aes256 -traditional -passout pass:key-secret || openssl $key -in $key.key -aes256 -passout pass:key-secret; cat $key.crt chain.crt; } > key-$key-traditional-locked.pem
done
import='keytool -importcert -noprompt -storepass store-secret -alias root -file root.crt'
$import -keystore key-rsa-keytool.jks
$import -keystore key-rsa-keytool.p12
$import -storetype JKS -keystore trust-keytool.jks
$import -storetype PKCS12 -keystore trust-keytool.p12
openssl pkcs12 -export -nokeys -in root.crt -passout pass:store-secret -out trust-openssl.p12
cp root.crt trust.pem
`

/** Pairs of OpenSSL's string_mask, which selects the ASN.1 string types, and a subject. */
const SUBJECTS = [
  ['utf8only', '/C=DE/ST=Berlin/L=Mitte/O=Example, Inc./OU=a/OU=b/CN=alice'],
  ['utf8only', '/DC=com/DC=example/UID=jdoe/street=1 Main St/CN=J. "Jo" <Doe>; #1=a\\+b\\\\c'],
  ['utf8only', '/emailAddress=a@example.com/serialNumber=42/title=Dr/SN=Doe/GN=Jo/postalCode=10115/CN=a'],
  ['utf8only', '/O=x/CN=multi+OU=valued+UID=u'],
  ['utf8only', '/O=  padded  /OU=#hash/CN=in  side'],
  ['utf8only', '/O=Müller/CN=名前'],
  ['default', '/O=Müller/CN=名前'],
  ['pkix', '/O=plain/CN=*.example.com'],
]

const NAMES = [
  'CN=Duke,OU=ServiceUsers,O=Org,C=US',
  'CN=duke,OU=SME,O=mycp,L=Fulton,ST=MD,C=US',
  'CN=a/b\\,c',
]
const RULES = [
  'DEFAULT',
  'RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/',
  'RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L, RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/U, DEFAULT',
  'RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L',
  'RULE:(?i)cn=([^,]*),.*/user-$1/,DEFAULT',
  'RULE:(.*)/<$1>/',
  'RULE:CN=(.*?)/[$1]/',
  'RULE:^CN=(\\w+).*$/$1$2-$12-$0/',
  // biome-ignore lint/suspicious/noTemplateCurlyInString: Java's syntax for a named group
  'RULE:^CN=(?<name>\\w+).*$/\\$$1-${name}/',
  'RULE:^CN=(a\\/b)\\\\,(c)$/$1\\/$2/,DEFAULT',
  'RULE:^CN=(\\w{1,4}),(x)?.*/$1,$2/U ,,  DEFAULT  ',
  'RULE:.*/x/Ux',
  'RULE:.*/x/l',
  'RULE:.*/x/U junk,DEFAULT',
  'RULE:.*/x/ ,DEFAULT,',
  'RULE:^CN=.*$//',
  'DEFAULT,RULE:.*/never/',
  '',
  'default',
  'DEFAULT/L',
  'RULE:^CN=(.*)/$1',
  'RULE:^CN=(/x/',
  'rule:.*/x/',
]

const directory = mkdtempSync(join(tmpdir(), 'sluice-tls-golden-'))
executeSync(['bash', '-ec', STORES], { cwd: directory })
const stores = readdirSync(directory)
  .filter((name) => /^(key|trust)/.test(name))
  .map((name) => [name, readFileSync(join(directory, name), 'base64')])
const certificates = SUBJECTS.map(([mask, subject = '']) => {
  writeFileSync(join(directory, 'req.cnf'), `[req]\nstring_mask=${mask}\ndistinguished_name=dn\n[dn]\n`)
  const options = '-x509 -config req.cnf -utf8 -key ec.key -outform DER -subj'.split(' ')
  return executeForBytes(['openssl', 'req', ...options, subject], { cwd: directory }).toString('base64')
})
const cases = RULES.flatMap((rules) => NAMES.map((name) => ({ rules, name })))
const questions = [
  ...certificates.map((der) => `name\t${der}`),
  ...cases.map(({ rules, name }) => `map\t${rules}\t${name}`),
]
const oracle = ['-cp', process.argv[2] ?? '', join(import.meta.dirname, 'Oracle.java')]
const answers = executeSync(['java', ...oracle], { cwd: directory, input: questions.join('\n') }).split('\n')
const golden = {
  stores: Object.fromEntries(stores),
  subjects: certificates.map((certificate) => ({ certificate, name: answers.shift() })),
  mappings: cases.map((mapping) => ({ ...mapping, result: answers.shift() })),
}
writeFileSync(join(import.meta.dirname, '../../../golden/tls.json.gz'), gzipSync(JSON.stringify(golden)))
rmSync(directory, { recursive: true })
