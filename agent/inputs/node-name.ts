import { X509Certificate } from 'node:crypto';
import { hostname } from 'node:os';
import { agentDirectory } from '#config/kubelet/rancher.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { nodeNameOf, nodeOfUser } from '../decide/node/node-name.ts';
import { readInputFile } from '../observe/files/input-file.ts';
import type { KubeletDetection } from '../observe/kubelet/detection.ts';
import { readKubeconfig } from '../peers/api/kubeconfig.ts';
import type { LoadContext } from './params.ts';
import { hostPath, type InputRoot, kubeconfigPaths } from './root.ts';

interface NamedNode {
  readonly root: InputRoot | undefined;
  readonly nodeqos: Pick<NodeQosSettings, 'api'>;
  /** From the command line or a Node object. */
  readonly nodeName: string | undefined;
  readonly env: LoadContext['env'];
}

/** This node's name in its cluster. */
export function readNodeName(
  node: NamedNode,
  certified: () => string | undefined = () => readNodeNameFromCertificate(node),
): string {
  return nodeNameOf({ named: node.nodeName, env: node.env, certified, hostname: hostname() });
}

/**
 * The node name in the kubelet's client certificate. If nodeqos uses a token, the certificate is found through the kubelet's
 * kubeconfig.
 */
export function readNodeNameFromCertificate({
  root,
  nodeqos,
}: Pick<NamedNode, 'root' | 'nodeqos'>): string | undefined {
  return (
    nodeNameInKubeconfig(nodeqos.api.kubeconfig, root) ??
    nodeNameInKubeconfig(root && kubeconfigOfKubelet(root.kubelet), root)
  );
}

function kubeconfigOfKubelet({ process, rancher }: KubeletDetection): string | undefined {
  if (process !== undefined) return process.kubeconfig;
  return rancher && `${agentDirectory(rancher)}/kubelet.kubeconfig`;
}

/**
 * The node name in a kubeconfig's client certificate. Returns undefined on any error, which a request that uses the kubeconfig
 * will report.
 */
function nodeNameInKubeconfig(
  kubeconfig: string | undefined,
  root: InputRoot | undefined,
): string | undefined {
  if (kubeconfig === undefined) return undefined;
  try {
    const { client } = readKubeconfig(readInputFile(hostPath(root, kubeconfig)), kubeconfigPaths(root));
    if (client === undefined) return undefined;
    const { certificate } = client;
    const pem = 'text' in certificate ? certificate.text : readInputFile(certificate.file).text;
    return nodeOfUser(/^CN=(.*)$/m.exec(new X509Certificate(pem).subject)?.[1]);
  } catch {
    return undefined;
  }
}
