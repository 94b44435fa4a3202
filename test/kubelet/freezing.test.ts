import { beforeAll, it } from 'vitest';
import { ControlPlane } from '../cluster/control-plane.ts';
import { lacksHelm } from '../cluster/helm.ts';
import { builtImage, builtPackage } from '../package/support/built.ts';
import * as stories from './freezing.ts';
import { LeakingNode } from './leaking-node.ts';
import { IS_LONG, NODE_TIMEOUT_MS, SEED } from './scope.ts';

let plane: ControlPlane;
beforeAll(async () => {
  plane = await ControlPlane.start();
  return () => plane.stop();
});

it.skipIf(lacksHelm())(
  'a leaker is frozen, evicted and killed beside the kubelet, and no pod stays frozen',
  async () => {
    const deb = IS_LONG ? builtPackage() : undefined;
    await LeakingNode.use(plane, [builtImage(), ...(deb === undefined ? [] : [deb])], async (node) => {
      await node.installChart();
      await stories.suddenFall(node);
      await stories.killedWhileFrozen(node);
      if (deb === undefined) return;
      await stories.refusedThenEvicted(node);
      await stories.slowLeak(node);
      await stories.probedWhileFrozen(node);
      await stories.threeLeaks(node);
      await stories.longGrace(node);
      await stories.kubeletAway(node);
      await stories.killedAtRandom(node, SEED, 4);
      await stories.overriddenBudget(node);
      await stories.uninstalledWhileFrozen(node);
      await stories.serviceKilledWhileFrozen(node, deb);
    });
  },
  NODE_TIMEOUT_MS,
);
