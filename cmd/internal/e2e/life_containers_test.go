package e2e

import (
	"encoding/json"
	"net/http"
	"strings"

	"go.yaml.in/yaml/v3"
)

// containers validates the pod and the task of docs/examples, and runs the commands of their
// containers with the application's role.
func (l *life) containers() {
	podText, taskText := withRigNames(readPage(l.t, "examples/pod.yaml")), withRigNames(readPage(l.t, "examples/task.json"))
	validatePod := func(text string) error {
		response, err := l.api.request(l.ctx, http.MethodPost, l.api.server+namespaces+"/default/pods?dryRun=All&fieldValidation=Strict", "application/yaml", text)
		if err == nil {
			err = response.Close()
		}
		return err
	}
	l.must(validatePod(podText))
	// The AWS CLI validates its input with the service's model before it prints a skeleton.
	const validateTask = "aws ecs register-task-definition --generate-cli-skeleton output --cli-input-json file://"
	l.write("task.json", taskText)
	l.write("typo.json", strings.Replace(taskText, "mountPoints", "mounts", 1))
	l.run(validateTask + "task.json")
	if l.shell(validateTask+"typo.json").Run() == nil || validatePod(strings.Replace(podText, "volumeMounts", "mounts", 1)) == nil {
		l.t.Error("a misspelled field passes the validation")
	}

	var pod struct {
		Spec struct {
			InitContainers []struct{ Args []string } `yaml:"initContainers"`
		}
	}
	var task struct{ ContainerDefinitions []struct{ Command []string } }
	l.must(yaml.Unmarshal([]byte(podText), &pod))
	l.must(json.Unmarshal([]byte(taskText), &task))
	l.run("etcd-appliance admit app --role arn:aws:iam::123456789012:role/app --stack releaseetcd")
	l.runContainers("pod", pod.Spec.InitContainers[0].Args, pod.Spec.InitContainers[1].Args)
	l.runContainers("task", task.ContainerDefinitions[0].Command, task.ContainerDefinitions[1].Command)
}

// runContainers runs the first container to its end, and the sidecar until it has renewed.
func (l *life) runContainers(volume string, first, sidecar []string) {
	line := func(args []string) string {
		return "AWS_ACCESS_KEY_ID=app@" + volume + " etcd-appliance " + strings.NewReplacer("=/etcd", "="+volume, "=8h", "=1s").Replace(strings.Join(args, " "))
	}
	l.run(line(first) + " >" + volume + ".env")
	l.renewals = append(l.renewals, line(first))
	stop := l.start("the sidecar", line(sidecar)+" 2>"+volume+".log")
	defer stop()
	eventually(l.ctx, l.t, func() error { return l.shell("grep -q 'renewed the certificate' " + volume + ".log").Run() })
	l.run(". ./" + volume + ".env; etcdctl get /app/x")
}
