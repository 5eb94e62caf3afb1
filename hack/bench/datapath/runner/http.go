package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	webRoot     = "/run/www"
	nginxConfig = `daemon off; master_process off; user root; pid /run/www/pid;
events {}
http {
	access_log off; sendfile on; tcp_nopush on; keepalive_requests 1000000;
	client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
	server { listen 80; root /run/www; }
}`
	// loadTime is in the guest's time, so it stands for 400 million instructions.
	loadTime = 400 * time.Millisecond
	// smallWindow keeps the segments of all connections within a veth's queue of 256.
	smallWindow = "net.ipv4.tcp_rmem=4096 131072 131072"
)

// measureHTTP runs wrk against nginx over each path, and over the direct one.
func measureHTTP(ctx context.Context, rounds int, paths []plan.Path) (samples []plan.HTTPSample, err error) {
	err = errors.Join(os.MkdirAll(webRoot, 0o755), os.WriteFile(webRoot+"/nginx.conf", []byte(nginxConfig), 0o644))
	for _, c := range plan.HTTPCases() {
		err = errors.Join(err, os.WriteFile(fmt.Sprint(webRoot, "/", c.ReplyKB), make([]byte, 1000*c.ReplyKB), 0o644))
	}
	_, clientErr := receivers(ctx, plan.Client.Name)
	err = errors.Join(err, clientErr, network.Sysctl(plan.Client.Name, smallWindow), network.Sysctl(plan.HAProxy.Name, smallWindow))
	if err != nil {
		return nil, err
	}
	for _, path := range slices.Repeat(append([]plan.Path{plan.Direct()}, paths...), rounds) {
		measured, err := sampleHTTP(ctx, path)
		if err != nil {
			return nil, fmt.Errorf("HTTP on path %s: %w", path.Name, err)
		}
		samples = append(samples, measured...)
	}
	return samples, nil
}

// accounts are the processes whose instructions make up the fields of a plan.HTTPSample.
type accounts struct{ announcer, all []int }

func accountsOf(ctx context.Context, path plan.Path, nginx []int) (accounts, error) {
	via, viaErr := receivers(ctx, path.Via.Name)
	server, serverErr := receivers(ctx, strings.TrimPrefix(path.Server, plan.PodOf(network.Host{})))
	// All but HAProxy are stopped.
	proxy, err := network.Processes(path.Via.Name)
	a := accounts{announcer: slices.Concat(via, proxy, kernelThreads("ipvs-m:"))}
	a.all = slices.Concat(a.announcer, server, nginx, kernelThreads("ipvs-b:"), kernelThreads("ksoftirqd/"))
	a.all = slices.Compact(slices.Sorted(slices.Values(a.all)))
	return a, errors.Join(viaErr, serverErr, err, setBatch(proxy...), setBatch(nginx...))
}

func (a accounts) read() (announcer, all int64, err error) {
	announcer, err = instructions(a.announcer)
	all, allErr := instructions(a.all)
	return announcer, all, errors.Join(err, allErr)
}

func sampleHTTP(ctx context.Context, path plan.Path) (samples []plan.HTTPSample, err error) {
	_, startErr := network.Start(path.Server, "nginx", programs.Nginx.Command("-p", webRoot, "-c", "nginx.conf", "-e", "stderr")...)
	if err := errors.Join(startErr, selectPath(path, plan.IPv4), waiting.For(ctx, 300*time.Millisecond)); err != nil {
		return nil, err
	}
	nginx, listErr := network.Processes(path.Server)
	defer func() { err = errors.Join(err, network.Signal(nginx, syscall.SIGKILL)) }()
	a, err := accountsOf(ctx, path, nginx)
	if err := errors.Join(listErr, err); err != nil {
		return nil, err
	}
	for _, c := range plan.HTTPCases() {
		announcerBefore, allBefore, beforeErr := a.read()
		requests, loadErr := load(ctx, path, c)
		announcer, all, err := a.read()
		if err := errors.Join(beforeErr, loadErr, err); err != nil {
			return nil, fmt.Errorf("%s: %w", c, err)
		}
		samples = append(samples, plan.HTTPSample{
			Path: path.Name, Case: c, Announcer: (announcer - announcerBefore) / requests, All: (all - allBefore) / requests,
		})
	}
	return samples, nil
}

var completed = regexp.MustCompile(`([1-9]\d*) requests in`)

// load runs wrk, and returns the number of requests.
func load(ctx context.Context, path plan.Path, c plan.HTTPCase) (int64, error) {
	header := "Connection: close"
	if c.KeepAlive {
		header = "Connection: keep-alive"
	}
	vip := plan.VIP(path.VIP, plan.IPv4)
	rest := fmt.Sprintf("GET /%d HTTP/1.1\r\nHost: %s:80\r\n%s\r\nCookie: \r\n\r\n", c.ReplyKB, vip, header)
	cookie := "Cookie: " + strings.Repeat("x", plan.RequestBytes-len(rest))
	wrk := programs.Wrk.Command("-t1", "-c8", "-H", header, "-H", cookie, fmt.Sprintf("http://%s:80/%d", vip, c.ReplyKB))
	out, err := runBriefly(ctx, wrk)
	match := completed.FindStringSubmatch(out)
	if err != nil || match == nil || strings.Contains(out, "errors") || strings.Contains(out, "Non-2xx") {
		return 0, errors.Join(err, fmt.Errorf("wrk reports:\n%s", out))
	}
	return strconv.ParseInt(match[1], 10, 64)
}

// runBriefly interrupts a command on the client after loadTime, because wrk accepts only whole seconds.
func runBriefly(ctx context.Context, command []string) (string, error) {
	var out strings.Builder
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdout = &out
	cmd.Stderr = &out
	if err := network.Do(plan.Client.Name, func() error { return errors.Join(setBatch(0), cmd.Start()) }); err != nil {
		return "", err
	}
	err := errors.Join(waiting.For(ctx, loadTime), cmd.Process.Signal(os.Interrupt), cmd.Wait())
	return out.String(), err
}
