#!/bin/bash
# start-node.sh API_PORT RUNTIME_DRIVER RUNTIME [KUBELET_FLAG...]: turns the test machine into a Kubernetes node.
set -euo pipefail
[[ -e /host/kubelet.json && -e /sys/class/net/vec0 ]] || { echo "this runs only in the test machine" >&2; exit 1; }
api_port=$1 driver=$2 runtime=$3
shift 3

# 10.0.2.2 is the loopback of the host. There is no route to anything else.
ip -batch - <<EOF
address add 10.0.2.100/24 dev vec0
link set vec0 up
address add 10.96.0.1/32 dev lo
EOF
# In place of kube-proxy: the address of the kubernetes Service leads to the API server.
systemd-run --quiet --unit=kubernetes-service --socket-property=ListenStream=10.96.0.1:443 \
  /lib/systemd/systemd-socket-proxyd "10.0.2.2:$api_port"

mkdir -p /etc/cni/net.d /etc/kubernetes/manifests /var/lib/kubelet /ballast /run/image/layer/bin
: >/etc/resolv.conf
mount -t tmpfs -o size=100% none /ballast
cat >/etc/cni/net.d/pods.conflist <<EOF
{"cniVersion": "1.0.0", "name": "pods", "plugins": [
  {"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "routes": [{"dst": "10.96.0.1/32"}]}}]}
EOF

is_systemd=false
[[ $driver != systemd ]] || is_systemd=true
cat >/run/containerd.toml <<EOF
version = 2
disabled_plugins = ["io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.zfs"]
[timeouts]
"io.containerd.timeout.shim.cleanup" = "2m"
"io.containerd.timeout.shim.shutdown" = "2m"
"io.containerd.timeout.task.state" = "2m"
[plugins."io.containerd.grpc.v1.cri"]
disable_apparmor = true
sandbox_image = "localhost/busybox:1"
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
BinaryName = "$runtime"
SystemdCgroup = $is_systemd
EOF
grep -qw overlay /proc/filesystems || modprobe overlay
# Page faults and signals are slow on User-mode Linux, so Go programs are told to cause fewer.
daemon=(systemd-run --quiet --setenv=GOGC=300 --setenv=GODEBUG=asyncpreemptoff=1 --property=TasksMax=infinity)
"${daemon[@]}" --unit=runtime --service-type=notify --property=TimeoutStartSec=infinity --property=LimitNOFILE=65536 \
  --property=StandardOutput=append:/run/containerd.log containerd --config /run/containerd.toml --log-level warn

# One image serves as the sandbox and as every workload.
cd /run/image
cp /bin/busybox layer/bin/
layer/bin/busybox --install layer/bin
tar -C layer -cf layer.tar .
digest=$(sha256sum <layer.tar)
cat >config.json <<EOF
{"architecture": "amd64", "os": "linux", "config": {"Entrypoint": ["/bin/busybox", "sleep", "1000000"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:${digest%% *}"]}}
EOF
echo '[{"Config": "config.json", "RepoTags": ["localhost/busybox:1"], "Layers": ["layer.tar"]}]' >manifest.json
tar -cf image.tar manifest.json config.json layer.tar
ctr -n k8s.io images import image.tar

# cAdvisor needs a clock speed and a core, which this kernel does not report.
printf '%s\t: %s\n' processor 0 'cpu MHz' 2000.000 'physical id' 0 'core id' 0 >/run/cpuinfo
mount --bind /run/cpuinfo /proc/cpuinfo
cp /host/kubelet.json /var/lib/kubelet/config.yaml
bash /app/guest/start-kubelet.sh "$@"
