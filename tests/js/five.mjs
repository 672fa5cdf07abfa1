// Five js-libp2p nodes: one has stopped, one returns another value than it was sent, and the first prints its lines.
import { begin, seen } from '../../docs/kadscope.mjs'
import { start } from './start.mjs'

setTimeout(() => { throw new Error('the nodes did not finish within three minutes') }, 180_000)

const options = { validators: { test: async () => {} }, selectors: { test: () => 0 }, allowQueryWithZeroPeers: true }
const [node, ...others] = await Promise.all([1, 2, 3, 4, 5].map(() => start(options)))
const [stopped, refusing, outdated] = others
for (const other of others) await node.dial(other.getMultiaddrs())
// js-libp2p adds a peer only if a ping returns in time, which is not certain on a busy machine. `add` joins an attempt
// that is under way, and returns without an error if that one fails, so it must be repeated.
const { routingTable } = node.services.dht
for (const other of others) {
  await node.peerStore.merge(other.peerId, { multiaddrs: other.getMultiaddrs() })
  while (!await routingTable.find(other.peerId)) await routingTable.add(other.peerId)
}
await stopped.stop()
refusing.services.dht.rpc.handlers.PUT_VALUE.handle = async (_, message) => ({ ...message, record: undefined })

const [key, value] = ['/test/greeting', 'hello'].map(text => Buffer.from(text))
const all = async events => { for await (const _ of events); }
begin(node)
await all(seen('put', key, node.services.dht.put(key, value)))
await all(seen('get', key, node.services.dht.get(key)))

// This one now returns an old value, which the next get corrects.
const handler = outdated.services.dht.rpc.handlers.GET_VALUE
const handle = handler.handle.bind(handler)
handler.handle = async (...request) => {
  const response = await handle(...request)
  return { ...response, record: Buffer.from(Buffer.from(response.record).toString('latin1').replace('hello', 'older'), 'latin1') }
}
await all(seen('get', key, node.services.dht.get(key)))
process.stdout.write('', () => process.exit())
