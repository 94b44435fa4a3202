import { MemoryQosReconciler } from '#agent/run/memory-qos/reconciler.ts';
import { want } from '../memory-qos/reconciler-harness.ts';
import { MIB, MitigationNode } from './mitigation-node.ts';

/** A container with a limit of 200 MiB, for which Memory QoS plans a memory.high of 100 MiB. */
export function throttledNode(stuckContainers: object = {}) {
  const node = new MitigationNode({ stuckContainers });
  const web = node.add('web', { anon: 10 }, { memory: '50Mi', priority: 10 });
  node.write(`${web.container}/memory.max`, 200 * MIB);
  const high = () => node.highMib(web.container);
  /** One tick and one pass of Memory QoS. */
  const plans = async (mib: number | 'max') => {
    const value = want(web.container, 'memory.high', mib === 'max' ? mib : BigInt(mib * MIB));
    const values = [{ ...value, namespace: 'default', pod: 'web', container: 'main' }];
    const reconciler = new MemoryQosReconciler(
      {
        tree: node.tree,
        limits: () => node.limits,
        reporter: node.reporter,
        startsRelieved: (entry) => node.throttles.relief.startsRelieved(entry),
      },
      {
        mode: 'enforce',
        maxWritesPerTick: 64,
        desired: () => ({ values }),
        likelyWriter: () => '',
      },
    );
    await node.ticks(1);
    await reconciler.reconcile([], node.clock.nowMs());
    await reconciler.idle(node.clock.nowMs());
    node.plannedValues = reconciler.plannedValues;
    await node.ticks(1);
  };
  /** For so many seconds, the container wants this much, and gets at most 4 MiB beyond memory.high. */
  const wants = (mib: number, seconds: number, everySeconds = seconds > 100 ? 20 : 1) =>
    node.ticks(seconds / everySeconds, everySeconds * 1000, () => {
      const highMib = high() === 'max' ? Number.POSITIVE_INFINITY : Number(high());
      web.anon = Math.min(mib, Math.floor(highMib) + 4);
      if (web.anon > highMib) web.highEvents += 20;
    });
  const anotherWriterSets = (mib: number) => {
    node.write(`${web.container}/memory.high`, mib * MIB);
  };
  const actions = () => node.events('stuck').map(({ action }) => action);
  return { node, web, high, plans, wants, anotherWriterSets, actions };
}
